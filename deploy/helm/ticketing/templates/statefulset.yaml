{{- include "ticketing.check" . }}
{{- $name := include "ticketing.name" . }}
{{- $isCluster := include "ticketing.isCluster" . }}
{{- $afterLoss := include "ticketing.afterLoss" . }}
{{- $scheme := empty .Values.tls.secretName | ternary "HTTP" "HTTPS" }}
{{- /* The API server refuses to change a selector. That fixes these two settings even without lookups. */}}
{{- $fixedLabels := pick (include "ticketing.fixedSettings" . | fromYaml) "ticketing/replicas" "ticketing/tls" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "ticketing.metadata" . | nindent 2 }}
  annotations:
    {{- include "ticketing.fixedSettings" . | nindent 4 }}
    ticketing/afterLoss: {{ $afterLoss }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # The number of a pod is its seat in the cluster.
  ordinals:
    start: 1
  # No pod is ready before all pods run, so starting them in order would never get past the first.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "ticketing.serverLabels" . | nindent 6 }}
      {{- toYaml $fixedLabels | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ticketing.serverLabels" . | nindent 8 }}
        {{- toYaml $fixedLabels | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "ticketing.pod" . | nindent 6 }}
      # Nodes take turns to stop. The last of five may wait 5 minutes for each of the four others.
      terminationGracePeriodSeconds: 1200
      affinity:
        podAntiAffinity:
          {{- $selector := dict "matchLabels" (include "ticketing.serverLabels" . | fromYaml) }}
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            {{- toYaml $selector | nindent 12 }}
      containers:
        - name: ticketing
          {{- include "ticketing.container" . | nindent 10 }}
          args: [server]
          ports:
            - {name: client, containerPort: 5225}
            - {name: peer, containerPort: 5325}
            - {name: admin, containerPort: 5425}
          env:
            - {name: TICKETING_LISTEN, value: ":5225"}
            - {name: TICKETING_ADMIN_LISTEN, value: ":5425"}
            - {name: TICKETING_ADMIN_TOKEN_FILE, value: /secrets/admin-token}
            - {name: TICKETING_STATE_DIR, value: /state}
            {{- if .Values.tls.secretName }}
            - {name: TICKETING_TLS_CERT, value: /tls/tls.crt}
            - {name: TICKETING_TLS_KEY, value: /tls/tls.key}
            {{- end }}
            {{- if $isCluster }}
            - name: TICKETING_SEAT
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - {name: TICKETING_ADVERTISE, value: "{{ $name }}-$(TICKETING_SEAT).{{ .Release.Namespace }}.svc:5225"}
            - {name: TICKETING_PEER_LISTEN, value: ":5325"}
            - {name: TICKETING_WHEN_EMPTY, value: wait}
            - {name: TICKETING_AFTER_LOSS, value: {{ $afterLoss }}}
            {{- include "ticketing.peerVariables" . | nindent 12 }}
            {{- end }}
            # With these variables, all commands work through `kubectl exec`.
            - {name: TICKETING_ADMIN_ADDRS, value: "{{ include "ticketing.addresses" (list . 5425) }}"}
            {{- include "ticketing.clientVariables" . | nindent 12 }}
            {{- range $variable, $value := .Values.env }}
            {{- /* A number from a file of values is a float, and a million would be printed as 1e+06. */}}
            - {name: {{ quote $variable }}, value: {{ kindIs "string" $value | ternary $value (int64 $value) | quote }}}
            {{- end }}
          # A restart does not help a node that waits for the others, so liveness must not depend on /readyz.
          livenessProbe:
            httpGet: {path: /livez, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            # A stuck process cannot take its turn to stop, so do not wait 20 minutes for it.
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          volumeMounts:
            - {name: state, mountPath: /state}
            {{- include "ticketing.secretMounts" . | nindent 12 }}
      volumes:
        {{- $keys := list . "token" "admin-token" }}
        {{- if $isCluster }}
          {{- $keys = append $keys "cluster-secret" }}
        {{- end }}
        {{- include "ticketing.secretVolumes" $keys | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
