# docs/operation/kubernetes.md explains how to install and operate this chart.

image:
  # Required. No image is published, so build the image and push it to a registry of yours.
  repository: ""
  # If the tag is empty, the version of the chart is used.
  tag: ""
  pullPolicy: IfNotPresent
# For a private registry, for example [{name: registry-login}].
imagePullSecrets: []

# 3 or 5 for a cluster, or 1 to try Ticketing. An upgrade cannot change the number.
replicas: 3

# The longest lease (TTL) that a client may ask for, from 3s to 250s. A new cluster pauses for this long before it
# grants its first lock. An upgrade cannot change the limit. A single server always allows 250s.
maxLease: 60s

# How a lost cluster comes back. With refound-majority, a majority of the pods and their volumes is enough. With
# refound, all are needed. Once all pods have run with refound-majority, you cannot go back to version 0.3 or older.
# If the value is empty, `helm install` chooses refound-majority, and `helm upgrade` keeps what is installed.
# `helm template` and Argo CD cannot tell a new cluster from an upgrade and choose refound, so set the value there.
afterLoss: ""

# The name of a Secret with the keys token, admin-token and cluster-secret. If the name is empty, `helm install`
# generates a Secret. With `helm template` or Argo CD, the name is required.
existingSecret: ""

bootstrap:
  # Whether a Job starts the cluster. With `helm template` or Argo CD, set this to false after the first start.
  enabled: true

tls:
  # The name of a Secret with the keys tls.crt, tls.key and ca.crt. It turns on TLS for all ports. An upgrade cannot
  # turn TLS on or off.
  secretName: ""

# The volume of each pod. It holds one small file, and no locks.
storage:
  # If the class is empty, the default StorageClass is used.
  className: ""
  size: 1Gi

# More variables for the server, such as TICKETING_MAX_KEYS or GOMEMLIMIT.
env:
  TICKETING_LEGACY: "off"

# There is no memory limit by default. All pods hold the same locks, so they would reach the limit together, and the
# cluster would be lost.
resources:
  requests:
    cpu: 100m
    memory: 128Mi

# With "required", no two pods run on the same machine. Use "preferred" only to try a cluster on fewer machines.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile:
    type: RuntimeDefault

# These two need the Prometheus Operator. The labels are for a Prometheus that selects objects by their labels.
podMonitor:
  enabled: false
  labels: {}
# The alerts cover all releases that a Prometheus scrapes, so enable them in one release only.
prometheusRule:
  enabled: false
  labels: {}
