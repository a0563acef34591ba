{{- if (.Values.networkPolicy).enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "weft.name" . | quote }}
  labels:
    {{- include "weft.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "weft.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: # only the nodes reach the gossip and forward ports
        - podSelector:
            matchLabels:
              {{- include "weft.labels" . | nindent 14 }}
    - ports:
        {{- range include "weft.clientPorts" . | fromYaml }}
        - port: {{ int . }}
        {{- end }}
      {{- with .Values.networkPolicy.from }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
