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

{{/* Empty with a cluster key, unless a migration still needs the nodes' own keys. */}}
{{- define "weft.peers" -}}
{{- if or .Values.keys.peers (not .Values.keys.clusterKey) -}}
{{- default (printf "%s-peers" (include "weft.name" .)) .Values.keys.peers -}}
{{- end -}}
{{- end -}}

{{/* The defaults are here because `helm upgrade --reuse-values` ignores a newer values.yaml. */}}
{{- define "weft.autoscaling" -}}
{{- $values := .Values.autoscaling -}}
minReplicas: {{ default 3 $values.minReplicas }}
maxReplicas: {{ default 8 $values.maxReplicas }}
metrics:
  {{- with $values.metrics }} {{ toJson . }}
  {{- else }}
  - type: Resource
    resource: { name: cpu, target: { type: Utilization, averageUtilization: 60 } }
  {{- end }}
behavior:
  {{- with $values.behavior }} {{ toJson . }}
  {{- else }}
  scaleDown:
    stabilizationWindowSeconds: 900
    policies: [{ type: Pods, value: 1, periodSeconds: 60 }]
  {{- end }}
{{- end -}}

{{/* The number of nodes that always exist. */}}
{{- define "weft.size" -}}
{{- if (.Values.autoscaling).enabled -}}
{{- int (include "weft.autoscaling" . | fromYaml).minReplicas -}}
{{- else -}}
{{- int .Values.replicas -}}
{{- end -}}
{{- end -}}

{{- define "weft.minMembers" -}}
{{- $config := include "weft.config" . | fromJson -}}
{{- int (get $config "writes.min_members" | default ($config.writes).min_members) -}}
{{- end -}}

{{- define "weft.clientPorts" -}}
clients: 7310
http: 8310
{{- if .Values.mqtt.proxies }}
mqtt: 1883
{{- end }}
{{- if .Values.mqtt.tlsSecret }}
mqtts: 8883
{{- end }}
{{- end -}}

{{/* The Service that has all client ports. */}}
{{- define "weft.internalService" -}}
{{- include "weft.name" . }}{{ if .Values.service.ports }}-internal{{ end -}}
{{- end -}}

{{- define "weft.zoneLabel" -}}
{{- default "topology.kubernetes.io/zone" .Values.zones.label -}}
{{- end -}}

{{- define "weft.generatedEnvironment" -}}
- name: WEFT_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: POD_IP
  valueFrom: { fieldRef: { fieldPath: status.podIP } }
- name: WEFT_ADVERTISE
  valueFrom: { fieldRef: { fieldPath: status.podIP } }
- { name: WEFT_SEEDS, value: {{ include "weft.name" . }}-nodes }
{{- with .Values.keys.clusterKey }}
- { name: WEFT_CURVE_CLUSTER_KEY_FILE, value: /keys/secret/{{ . }}.key_secret }
{{- else }}
- { name: WEFT_CURVE_KEY_FILE, value: "/keys/secret/$(WEFT_NAME).key_secret" }
{{- end }}
{{- with or .Values.keys.serverKey .Values.keys.clusterKey }}
- { name: WEFT_SERVER_KEY, value: /keys/secret/{{ . }}.key } # for weftctl
{{- else }}
- { name: WEFT_SERVER_KEY, value: /keys/peers } # for weftctl
{{- end }}
{{- if (.Values.zones).enabled }}
- name: WEFT_ZONE
  valueFrom: { fieldRef: { fieldPath: "metadata.labels['{{ include "weft.zoneLabel" . }}']" } }
{{- end }}
{{- /* These defaults are not in values.yaml, so that `helm upgrade --reuse-values` keeps them
       although the installed values lack them. `config` overrides them. */}}
{{- range $key, $value := dict "memory.hints" "64MiB" "memory.subscriptions" "256MiB"
  "reload.interval" "10s" }}
{{- $parts := splitList "." $key }}
{{- $section := get $.Values.config (first $parts) | default dict }}
{{- if not (or (hasKey $.Values.config $key) (hasKey $section (last $parts))) }}
- { name: WEFT_{{ $key | replace "." "_" | upper }}, value: {{ $value }} }
{{- end }}
{{- end }}
{{- end -}}

{{/* Each name appears once, because server-side apply refuses duplicates. */}}
{{- define "weft.environment" -}}
{{- $names := list -}}
{{- range .Values.extraEnv -}}
{{- if regexMatch "^WEFT_(NAME|(WEB_|MQTT_|MQTT_TLS_)?PORT|STOP_DELAY|DRAIN_LIMIT)$" .name -}}
{{- fail (printf "extraEnv must not set %s, on which the pod specification depends" .name) -}}
{{- end -}}
{{- $names = append $names .name -}}
{{- end -}}
{{- $kept := list -}}
{{- range include "weft.generatedEnvironment" . | fromYamlArray -}}
{{- if not (has .name $names) }}{{ $kept = append $kept . }}{{ end -}}
{{- end -}}
{{- concat $kept (default list .Values.extraEnv) | toYaml -}}
{{- end -}}

{{/* Starts weftd. 0.0.0.0 accepts only IPv4, and :: fails on a kernel without IPv6, so the pod's
     address decides. A host that `config` or extraEnv sets stays as it is. */}}
{{- define "weft.startScript" -}}
{{- $generated := include "weft.generatedConfig" . | fromYaml -}}
case "$POD_IP" in *:*)
{{- range $section := list "" "web" "mqtt" }}
{{- $key := trimPrefix "." (print $section ".host") }}
{{- $own := ternary $generated (get $generated $section | default dict) (empty $section) }}
{{- $given := ternary $.Values.config (get $.Values.config $section | default dict) (empty $section) }}
{{- if and (hasKey $own "host") (not (hasKey $given "host")) (not (hasKey $.Values.config $key)) }}
{{- $variable := print "WEFT_" ($key | replace "." "_" | upper) }}
  export {{ $variable }}="{{ printf "${%s:-::}" $variable }}"
{{- end }}
{{- end }}
esac
exec weftd -c /etc/weft/weft.json
{{- end -}}

{{/* Empty unless the order of the keys of `quotas` matters. */}}
{{- define "weft.quotasWarning" -}}
{{- $quotas := .Values.config.quotas -}}
{{- if and (kindIs "map" $quotas) (gt (len (omit $quotas "*")) 1) -}}
WARNING: Helm sorts the keys of config.quotas, so a session with several of these roles gets the
quota of the first in this order: {{ omit $quotas "*" | keys | sortAlpha | join ", " }}.
To choose the order, write a list: [{ role: NAME, sessions: 100 }]
{{- end -}}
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
{{- $replicas := int (include "weft.size" .) -}}
{{- $hasMajority := and (ge $replicas 3) (not (.Values.autoscaling).enabled) -}}
{{- $names := list -}}
{{- range list (include "weft.name" .) (include "weft.internalService" .) | uniq -}}
{{- $full := printf "%s.%s" . $.Release.Namespace -}}
{{- $names = concat $names (list . $full (print $full ".svc") (print $full ".svc.cluster.local")) -}}
{{- end -}}
{{- if .Values.ingress.enabled -}}
{{- $names = append $names .Values.ingress.host -}}
{{- end -}}
host: 0.0.0.0
expect: {{ $replicas }}
writes:
  min_members: {{ ternary (add1 (div $replicas 2)) 1 $hasMajority }}
curve:
  {{- if include "weft.peers" . }}
  peers: /keys/peers
  {{- end }}
  {{- with .Values.keys.serverKey }}
  client_key_file: /keys/secret/{{ . }}.key_secret
  {{- end }}
  clients: any
  group_reads_key: true
auth:
  users_file: /keys/secret/users
topics:
  file: /var/lib/weft/topics
{{- if eq (toString .Values.safety) "majority" }}
  fsync: always
sessions:
  safety: majority
{{- end }}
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
{{- else if and .Values.ingress.enabled .Values.ingress.mqtt }}
mqtt:
  websocket: true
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

{{/* Leaves out the settings that follow the number of nodes. Running nodes reload those, so that
     scaling restarts no pod. */}}
{{- define "weft.configChecksum" -}}
{{- $config := omit (include "weft.config" . | fromJson) "expect" "writes.min_members" -}}
{{- set $config "writes" (omit (default dict $config.writes) "min_members") | toJson | sha256sum -}}
{{- end -}}
