apiVersion: v2
name: ticketing
description: A distributed lock server with leases, queues and fencing tokens
type: application
version: 0.17.0-dev
appVersion: 0.17.0-dev
# The pods of the StatefulSet are numbered from 1, which is a stable feature since Kubernetes 1.31.
kubeVersion: ">=1.31.0-0"
