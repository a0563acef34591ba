apiVersion: v2
name: weft
description: A leaderless cluster of real-time servers
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.25.0-0"
