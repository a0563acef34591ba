{{- if and (.Values.autoscaling).enabled (not .Values.maintenance) -}}
{{- $scaling := include "weft.autoscaling" . | fromYaml -}}
{{- $quorum := int (include "weft.minMembers" .) -}}
{{- if not .Values.keys.clusterKey -}}
{{- fail "autoscaling.enabled requires keys.clusterKey, because a new pod has no key of its own" -}}
{{- end -}}
{{- if gt (int $scaling.minReplicas) (int $scaling.maxReplicas) -}}
{{- fail "autoscaling.minReplicas must not exceed autoscaling.maxReplicas" -}}
{{- end -}}
{{- if and (gt $quorum 1) (ge $quorum (int $scaling.minReplicas)) -}}
{{- fail (print "config.writes.min_members must be below autoscaling.minReplicas, "
  "or writes fail whenever a pod restarts") -}}
{{- end -}}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "weft.name" . | quote }}
  labels:
    {{- include "weft.labels" . | nindent 4 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: {{ include "weft.name" . | quote }}
  {{- toYaml $scaling | nindent 2 }}
{{- end }}
