apiVersion: v2
name: linnet
description: MQTT broker, as a single node or a high-availability cluster with optional edge nodes
# scripts/dist.sh sets both fields to the release version.
version: 0.0.0
appVersion: latest
kubeVersion: ">=1.27.0-0"
home: https://github.com/linnetmq/linnet
keywords: [mqtt, broker, iot]
