{{- $name := include "weft.name" . -}}
# Resolves to all nodes, including those that are not ready: they become ready by joining.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels:
    {{- include "weft.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "weft.labels" . | nindent 4 }}
  ports:
    - { name: gossip, port: 7311 }
    - { name: forward, port: 7312 }
    - { name: http, port: 8310 }
---
# Clients connect here.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name | quote }}
  labels:
    {{- include "weft.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  externalTrafficPolicy: Local # preserves client addresses, for web.proxies and per-address limits
  {{- end }}
  selector:
    {{- include "weft.labels" . | nindent 4 }}
  ports:
    - { name: clients, port: 7310 }
    - { name: http, port: 8310 }
    {{- if .Values.mqtt.proxies }}
    - { name: mqtt, port: 1883 }
    {{- end }}
    {{- if .Values.mqtt.tlsSecret }}
    - { name: mqtts, port: 8883 }
    {{- end }}
