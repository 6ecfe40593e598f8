{{/* The settings that are fixed at the install. The StatefulSet records them in its annotations. */}}
{{- define "ticketing.fixedSettings" -}}
ticketing/replicas: {{ .Values.replicas | quote }}
ticketing/tls: {{ empty .Values.tls.secretName | ternary "off" "on" | quote }}
ticketing/maxLease: {{ .Values.maxLease | quote }}
{{- end }}

{{/* Refuses what values.schema.json cannot refuse, or not with a helpful message. */}}
{{- define "ticketing.check" -}}
{{- $name := include "ticketing.name" . }}

{{- if not .Values.image.repository }}
  {{- fail (print "image.repository is not set. No image is published, so push the image to a registry of yours, "
      "and name it here, as in --set image.repository=registry.example.com/ticketing") }}
{{- end }}

{{- if regexMatch ":[^/@]*$" .Values.image.repository }}
  {{- fail "image.repository ends in a tag. Give the tag in image.tag" }}
{{- end }}

{{- /* The longest name, that of the Job, adds 19 characters and must fit into a label of 63. */}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,43}$" $name) }}
  {{- fail (print "Choose another release name, or set fullnameOverride. The name " $name " must begin with a letter, "
      "have no dots, and have at most 44 characters") }}
{{- end }}

{{- $seconds := trimSuffix "s" .Values.maxLease | atoi }}
{{- if or (ne .Values.maxLease (printf "%ds" $seconds)) (lt $seconds 3) (gt $seconds 250) }}
  {{- fail (print "maxLease is " .Values.maxLease ". Give a whole number of seconds from 3s to 250s, such as 60s") }}
{{- end }}

{{- if not (or .Values.existingSecret (include "ticketing.canLookUp" .)) }}
  {{- fail (print "existingSecret is required with helm template and Argo CD, because generated secrets would change "
      "each time. Create a Secret with the keys token, admin-token and cluster-secret, and name it here. "
      "For a dry run of helm install, use --dry-run=server") }}
{{- end }}

{{- if and (.Values.tlsCA).configMapName (not .Values.tls.secretName) }}
  {{- fail "tlsCA.configMapName has no effect without TLS. Set tls.secretName too" }}
{{- end }}

{{- $reserved := print "^TICKETING_(ADDRS|ADVERTISE|LISTEN|STATE_DIR|SEAT|AFTER_LOSS|"
    "STOP_PATIENCE|TOKEN|CLUSTER_SECRET|PEERS|PEER_.*|ADMIN_.*|TLS_(CA|CERT|KEY|CLIENT_.*))(_FILE)?$" }}
{{- $reason := ". The chart manages addresses, secrets, TLS, and how nodes start and stop" }}
{{- range $variable, $_ := .Values.env }}
  {{- if regexMatch $reserved $variable }}
    {{- fail (print "Remove env." $variable $reason) }}
  {{- end }}
{{- end }}
{{- range .Values.extraEnvVars }}
  {{- if regexMatch $reserved .name }}
    {{- fail (print "Remove " .name " from extraEnvVars" $reason) }}
  {{- end }}
{{- end }}

{{- range $key, $wanted := include "ticketing.fixedSettings" . | fromYaml }}
  {{- $installed := include "ticketing.recorded" (list $ $key) | default $wanted }}
  {{- if ne $installed $wanted }}
    {{- fail (print "An upgrade cannot change " (base $key) " from " $installed " to " $wanted ". Keep the value, "
        "or follow docs/operation/kubernetes.md#change-an-immutable-value") }}
  {{- end }}
{{- end }}

{{- /* The API server would refuse the new selector only after the clients' Service has lost its pods. */}}
{{- $label := .Values.nameOverride | default "ticketing" }}
{{- $statefulSet := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if ne $label (dig "spec" "selector" "matchLabels" "app.kubernetes.io/name" $label $statefulSet) }}
  {{- fail "An upgrade cannot change nameOverride. Keep it as it was" }}
{{- end }}

{{- if include "ticketing.isNew" . }}
  {{- include "ticketing.checkRename" . }}
{{- end }}
{{- end }}

{{/* Under another name, a second cluster would start on new volumes while the old pods still grant locks. */}}
{{- define "ticketing.checkRename" -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
  {{- $labels := .metadata.labels | default dict }}
  {{- $ofThisChart := regexMatch (printf "^%s-[0-9]+[.]" $.Chart.Name) (get $labels "helm.sh/chart") }}
  {{- if and $ofThisChart (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
    {{- fail (print "An upgrade cannot change the name from " .metadata.name " to " (include "ticketing.name" $)
        ". Keep nameOverride and fullnameOverride as they were") }}
  {{- end }}
{{- end }}
{{- end }}

{{/*
A rollout ignores the disruption budget. It replaces the pods from the highest number down, and waits only for those
that it has passed. So it would stop a pod that is up while a pod with a lower number is down.
*/}}
{{- define "ticketing.checkRollout" -}}
{{- $ready := list }}
{{- $running := list }}
{{- $names := list }}
{{- range $index := until (int .Values.replicas) }}
  {{- $name := printf "%s-%d" (include "ticketing.name" $) (add1 $index) }}
  {{- $names = append $names $name }}
  {{- $pod := lookup "v1" "Pod" $.Release.Namespace $name }}
  {{- if not ($pod.metadata).deletionTimestamp }}
    {{- range ($pod.status).conditions }}
      {{- if and (eq .type "Ready") (eq .status "True") }}
        {{- $ready = append $ready $name }}
      {{- end }}
    {{- end }}
    {{- range ($pod.status).containerStatuses }}
      {{- if and (eq .name "ticketing") (hasKey .state "running") }}
        {{- $running = append $running $name }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* While a cluster pauses, no pod is ready, and yet it needs the pods that run. */}}
{{- $up := $ready | default $running }}
{{- $down := "" }}
{{- range $names }}
  {{- if not (has . $up) }}
    {{- $down = . }}
  {{- else if $down }}
    {{- fail (print "The pod " $down " is down, and this upgrade would stop " . " as well. Try again when " $down
        " is ready. If it needs this upgrade to start, add --set updateStrategy.type=OnDelete, and then delete it. "
        "When it is ready, upgrade with --set updateStrategy.type=RollingUpdate") }}
  {{- end }}
{{- end }}
{{- end }}
