{{/* Pods get a label NAME-HASH of at most 63 characters, which leaves 52 for the name. */}}
{{- define "weft.name" -}}
{{- $name := default .Release.Name .Values.fullnameOverride -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" $name) -}}
{{- fail (printf "%q cannot name a Service and a StatefulSet; %s" $name
  "set fullnameOverride to at most 52 lowercase letters, digits and hyphens, a letter first") -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "weft.secret" -}}
{{- default (include "weft.name" .) .Values.keys.secret -}}
{{- end -}}

{{- define "weft.peers" -}}
{{- default (printf "%s-peers" (include "weft.name" .)) .Values.keys.peers -}}
{{- end -}}

{{- define "weft.image" -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end -}}

{{- define "weft.labels" -}}
app.kubernetes.io/name: weft
app.kubernetes.io/instance: {{ include "weft.name" . | quote }}
{{- end -}}

{{- define "weft.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: { drop: [ALL] }
{{- end -}}

{{/* The generated settings of weftd. Two nodes have no majority while one of them restarts. */}}
{{- define "weft.generatedConfig" -}}
{{- $name := include "weft.name" . -}}
{{- $replicas := int .Values.replicas -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
{{- $names := list $name $service (print $service ".svc") (print $service ".svc.cluster.local") -}}
{{- if .Values.ingress.enabled -}}
{{- $names = append $names .Values.ingress.host -}}
{{- end -}}
host: 0.0.0.0
expect: {{ $replicas }}
writes:
  min_members: {{ ternary (add1 (div $replicas 2)) 1 (ge $replicas 3) }}
curve:
  peers: /keys/peers
  clients: any
  group_reads_key: true
auth:
  users_file: /keys/secret/users
topics:
  file: /var/lib/weft/topics
shared:
  file: /var/lib/weft/shared
stop:
  delay: {{ int .Values.shutdown.delaySeconds }}s
drain:
  limit: {{ int .Values.shutdown.drainSeconds }}s
web:
  host: 0.0.0.0
  {{- if or .Values.web.tlsSecret .Values.web.proxies }}
  clients: true
  api: true
  names: {{ concat $names .Values.web.names | toJson }}
  {{- end }}
  {{- with .Values.web.proxies }}
  proxies: {{ toJson . }}
  {{- end }}
  {{- if .Values.web.tlsSecret }}
  certificate: /keys/tls/tls.crt
  certificate_key: /keys/tls/tls.key
  {{- end }}
  {{- if .Values.serviceMonitor.enabled }}
  token_file: /keys/secret/tokens
  {{- end }}
{{- if or .Values.mqtt.tlsSecret .Values.mqtt.proxies }}
mqtt:
  host: 0.0.0.0
  {{- with .Values.mqtt.proxies }}
  proxies: {{ toJson . }}
  {{- end }}
  {{- if .Values.mqtt.tlsSecret }}
  certificate: /keys/mqtt/tls.crt
  certificate_key: /keys/mqtt/tls.key
  {{- end }}
{{- end }}
{{- end -}}

{{- define "weft.config" -}}
{{- $config := mustMergeOverwrite (include "weft.generatedConfig" . | fromYaml) .Values.config -}}
{{- range list "port" "web.port" "mqtt.port" "mqtt.tls_port" "stop.delay" "drain.limit" -}}
{{- $parts := splitList "." . -}}
{{- $parent := ternary $.Values.config (get $.Values.config (first $parts) | default dict)
  (eq (len $parts) 1) -}}
{{- if or (hasKey $.Values.config .) (hasKey $parent (last $parts)) -}}
{{- fail (printf "config must not set %s, on which the pod specification depends; %s" .
  "the ports are fixed, and shutdown.delaySeconds and shutdown.drainSeconds set the times") -}}
{{- end -}}
{{- end -}}
{{- toPrettyJson $config -}}
{{- end -}}
