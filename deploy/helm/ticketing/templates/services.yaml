{{- $name := include "ticketing.name" . }}
{{- $adminProtocol := empty .Values.tls.secretName | ternary "http" "https" }}
# This Service picks any ready pod, which sends a client on to the Service of the cluster leader's pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "ticketing.metadata" . | nindent 2 }}
  {{- with (.Values.service).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector:
    {{- include "ticketing.serverLabels" . | nindent 4 }}
  ports:
    # The server speaks first. Without appProtocol, a service mesh would wait for the client's first bytes.
    - {name: client, port: 5225, targetPort: client, appProtocol: tcp}
{{- range $index := until (int .Values.replicas) }}
---
# Each pod has an address that outlasts it. With a headless Service, DNS caches would hide a restarted pod for 30 s.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ add1 $index }}
  {{- include "ticketing.metadata" $ | nindent 2 }}
  {{- with ($.Values.service).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  # Nodes must reach each other before they are ready, and while they wait for their turn to stop.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ add1 $index }}
  ports:
    - {name: client, port: 5225, targetPort: client, appProtocol: tcp}
    - {name: peer, port: 5325, targetPort: peer, appProtocol: tcp}
    - {name: admin, port: 5425, targetPort: admin, appProtocol: {{ $adminProtocol }}}
{{- end }}
