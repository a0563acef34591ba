{{- if .Values.ingress.enabled -}}
{{- $name := include "weft.name" . -}}
{{- $host := required "ingress.enabled requires ingress.host" .Values.ingress.host -}}
{{- if not .Values.web.proxies -}}
{{- fail "ingress.enabled requires web.proxies, the network of the ingress controller's pods" -}}
{{- end -}}
{{- $paths := dict "/weft" "Exact" "/weft.js" "ImplementationSpecific" "/api" "Prefix" -}}
{{- if .Values.ingress.mqtt -}}
{{- $_ := set $paths "/mqtt" "Exact" -}}
{{- end -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name | quote }}
  labels:
    {{- include "weft.labels" . | nindent 4 }}
  {{- with .Values.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ quote $host }}]
      {{- with .Values.ingress.tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths: # some controllers accept a dot only in an ImplementationSpecific path
          {{- range $path, $type := $paths }}
          - path: {{ $path }}
            pathType: {{ $type }}
            backend:
              service: { name: "{{ include "weft.internalService" $ }}", port: { name: http } }
          {{- end }}
{{- end }}
