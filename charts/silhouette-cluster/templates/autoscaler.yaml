{{- if (.Values.mirrorAutoscaler).enabled }}
{{- if not (include "silhouette-cluster.hasMirrors" .) }}
{{- fail "mirrorAutoscaler needs mirrors: say what they serve, such as mirrors.series={blocklist}" }}
{{- end }}
{{- if hasKey (.Values.mirrors | default dict) "replicas" }}
{{- fail "remove mirrors.replicas, or the operator would undo what mirrorAutoscaler does" }}
{{- end }}
{{- /* Hibernation deletes the Deployment, and an autoscaler without one reports a failure. */}}
{{- if not .Values.hibernated }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "silhouette-cluster.name" . }}-mirror
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" .) | nindent 4 }}
  {{- include "silhouette-cluster.annotations" (dict "context" .) }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: {{ include "silhouette-cluster.name" . }}-mirror
  minReplicas: {{ .Values.mirrorAutoscaler.minReplicas }}
  maxReplicas: {{ .Values.mirrorAutoscaler.maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target:
          type: Utilization
          averageUtilization: {{ .Values.mirrorAutoscaler.cpuPercent }}
{{- end }}
{{- end }}
