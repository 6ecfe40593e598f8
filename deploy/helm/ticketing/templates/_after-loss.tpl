{{/*
The value of TICKETING_AFTER_LOSS. A cluster cannot take refound-majority back, so the chart chooses that by itself
only where it can see that the cluster is new. Volumes that an uninstall has left behind hold an existing cluster.
*/}}
{{- define "ticketing.afterLoss" -}}
{{- $name := include "ticketing.name" . }}
{{- $claim := printf "state-%s-1" $name }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if .Values.afterLoss }}
  {{- .Values.afterLoss }}
{{- else if $installed }}
  {{- dig "metadata" "annotations" "ticketing/afterLoss" "refound" $installed }}
{{- else if not (and .Release.IsInstall (include "ticketing.canLookUp" .)) }}
  {{- "refound" }}
{{- else if lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim }}
  {{- "refound" }}
{{- else }}
  {{- "refound-majority" }}
{{- end }}
{{- end }}
