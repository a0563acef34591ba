{{- $name := include "weft.name" . -}}
{{- $ports := include "weft.clientPorts" . | fromYaml -}}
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
    {{- range default (keys $ports | sortAlpha) .Values.service.ports }}
    {{- if not (hasKey $ports .) }}
    {{- fail (printf "service.ports has %s; mqtt requires mqtt.proxies, mqtts mqtt.tlsSecret" .) }}
    {{- end }}
    - { name: {{ . }}, port: {{ int (get $ports .) }} }
    {{- end }}
{{- if .Values.service.ports }}
---
# All client ports, for the Ingress and for clients inside the Kubernetes cluster.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "weft.internalService" . }}
  labels:
    {{- include "weft.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "weft.labels" . | nindent 4 }}
  ports:
    {{- range $key, $port := $ports }}
    - { name: {{ $key }}, port: {{ int $port }} }
    {{- end }}
{{- end }}
