{{- $name := include "weft.name" . -}}
{{- $shutdown := add .Values.shutdown.delaySeconds .Values.shutdown.drainSeconds -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  labels:
    {{- include "weft.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  {{- if or (not (.Values.autoscaling).enabled) .Values.maintenance }}
  replicas: {{ include "weft.size" . }}
  {{- else }}
  {{- /* Omitting the field would scale an existing release down to one pod. */}}
  {{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  replicas: {{ .spec.replicas }}
  {{- end }}
  {{- end }}
  podManagementPolicy: Parallel # no node is ready before it has met others
  {{- with .Values.updateStrategy }}
  updateStrategy:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "weft.labels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "weft.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/config: {{ include "weft.configChecksum" . | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # stop.delay and drain.limit, plus 30 s to leave the cluster and write the files.
      terminationGracePeriodSeconds: {{ ternary 1 (add $shutdown 30) .Values.maintenance }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 7310
        runAsGroup: 7310
        fsGroup: 7310
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else if eq .Values.antiAffinity "required" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "weft.labels" . | nindent 18 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "weft.labels" . | nindent 20 }}
        {{- end }}
      {{- range $key := list "nodeSelector" "tolerations" "topologySpreadConstraints" }}
      {{- with get $.Values $key }}
      {{ $key }}:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- if and (.Values.zones).enabled (not .Values.topologySpreadConstraints) }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ include "weft.zoneLabel" . | quote }}
          whenUnsatisfiable: {{ eq (toString .Values.zones.spread) "required" |
            ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels:
              {{- include "weft.labels" . | nindent 14 }}
      {{- end }}
      initContainers:
        # fsGroup can make the data files group-accessible, and weftd refuses such files.
        - name: file-modes
          image: {{ include "weft.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [find, /var/lib/weft, -maxdepth, "1", -type, f, -exec, chmod, "600", "{}", "+"]
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "weft.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/weft }
      containers:
        - name: weftd
          image: {{ include "weft.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- if .Values.maintenance }}
          command: [sleep, infinity]
          {{- else }}
          command:
            - sh
            - -c
            - |
              {{- include "weft.startScript" . | nindent 14 }}
          {{- end }}
          env:
            {{- include "weft.environment" . | trim | nindent 12 }}
          ports:
            - { name: clients, containerPort: 7310 }
            - { name: gossip, containerPort: 7311 }
            - { name: forward, containerPort: 7312 }
            - { name: http, containerPort: 8310 }
            {{- if .Values.mqtt.proxies }}
            - { name: mqtt, containerPort: 1883 }
            {{- end }}
            {{- if .Values.mqtt.tlsSecret }}
            - { name: mqtts, containerPort: 8883 }
            {{- end }}
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
          {{- if not .Values.maintenance }}
          startupProbe: # allows ten minutes for reading the topics file
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "weft.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/weft }
            - { name: config, mountPath: /etc/weft, readOnly: true }
            - { name: secret, mountPath: /keys/secret, readOnly: true }
            {{- if include "weft.peers" . }}
            - { name: peers, mountPath: /keys/peers, readOnly: true }
            {{- end }}
            {{- if .Values.web.tlsSecret }}
            - { name: tls, mountPath: /keys/tls, readOnly: true }
            {{- end }}
            {{- if .Values.mqtt.tlsSecret }}
            - { name: mqtt, mountPath: /keys/mqtt, readOnly: true }
            {{- end }}
      volumes: # the mode 288 is 0440
        - name: config
          configMap: { name: {{ $name | quote }} }
        - name: secret
          secret: { secretName: {{ include "weft.secret" . | quote }}, defaultMode: 288 }
        {{- with include "weft.peers" . }}
        - name: peers
          configMap: { name: {{ quote . }} }
        {{- end }}
        {{- with .Values.web.tlsSecret }}
        - name: tls
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
        {{- end }}
        {{- with .Values.mqtt.tlsSecret }}
        - name: mqtt
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size | quote }} }
