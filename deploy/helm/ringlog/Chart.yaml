apiVersion: v2
name: ringlog
description: A cluster of ringlog, an event streaming broker for clients of Apache Kafka
type: application
version: 0.7.0
appVersion: 0.7.0
# Pods have the label with their ordinal, which becomes the node id, from this version on.
kubeVersion: ">=1.28.0-0"
