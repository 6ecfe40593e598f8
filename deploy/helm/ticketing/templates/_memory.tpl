{{/* The value `resources`, with a request for memory if its requests have none. */}}
{{- define "ticketing.resources" -}}
{{- $resources := deepCopy (.Values.resources | default dict) }}
{{- if and $resources.requests (not $resources.requests.memory) }}
  {{- $memory := "128Mi" }}
  {{- if eq (include "ticketing.fitLimitsToMemory" .) "true" }}
    {{- $memory = ($resources.limits).memory | default "512Mi" }}
  {{- end }}
  {{- $_ := set $resources.requests "memory" $memory }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{/* The pod's memory in MiB: its limit, or else its request. */}}
{{- define "ticketing.mebibytes" -}}
{{- $resources := .Values.resources | default dict }}
{{- $quantity := coalesce ($resources.limits).memory ($resources.requests).memory "512Mi" | toString }}
{{- $unit := regexFind "[A-Za-z]*$" $quantity }}
{{- $bytes := get (dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824) $unit }}
{{- if not $bytes }}
  {{- fail (print "The memory in resources is " $quantity ". Give it in Mi or Gi, such as 512Mi") }}
{{- end }}
{{- divf (mulf (trimSuffix $unit $quantity) $bytes) 1048576 | int }}
{{- end }}

{{/*
The limits with which a server needs at most 85 % of the pod's memory, by the figures of `ticketing server --check`.
A node needs up to 185 MiB whatever its limits are. Each further 25 MiB pay for one share of all limits, and 100 shares
are about the server's own defaults. A connection costs 50 KiB with TLS, and 1 KiB without.
*/}}
{{- define "ticketing.limits" -}}
{{- if eq (include "ticketing.fitLimitsToMemory" .) "true" }}
{{- $memory := include "ticketing.mebibytes" . | int }}
{{- if lt $memory 256 }}
  {{- fail (print "No limits of the server fit into " $memory "Mi. Raise the memory in resources to at least 256Mi, or set fitLimitsToMemory=false") }}
{{- end }}
{{- $usable := div (mul $memory 85) 100 }}
{{- $shares := min 100 (div (sub $usable 185) 25) }}
{{- $connections := empty .Values.tls.secretName | ternary 2000 200 }}
GOMEMLIMIT: {{ div (mul $memory 90) 100 }}MiB
TICKETING_MAX_KEYS: {{ mul $shares 10000 }}
TICKETING_MAX_WAITERS: {{ mul $shares 10000 }}
TICKETING_MAX_CONNECTIONS: {{ min 20000 (mul $shares $connections) }}
TICKETING_MAX_BUFFERED: {{ mul $shares 1600000 }}
{{- end }}
{{- end }}
