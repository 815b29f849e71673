apiVersion: v2
name: cairn
description: A Kafka-compatible cluster, as one StatefulSet of brokers of which the first are also controllers
type: application
# The chart's own version. image.tag chooses Cairn's.
version: 0.1.0
kubeVersion: ">=1.25.0-0"
keywords: [kafka]
