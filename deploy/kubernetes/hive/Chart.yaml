apiVersion: v2
name: hive
description: A cluster of three or five hive nodes, with TLS. See docs/operate/kubernetes.md.
type: application
version: 2.0.0
appVersion: "2.0.0"
# A pod learns its number from a label that this version gives it.
kubeVersion: ">=1.28.0-0"
