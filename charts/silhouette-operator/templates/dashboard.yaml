{{- if (.Values.metrics.dashboard).enabled }}
# Grafana's sidecar loads ConfigMaps that have the label which is set in Grafana's chart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "silhouette-operator.fullname" . }}-dashboard
  namespace: {{ .Release.Namespace }}
  labels:
    {{- with .Values.metrics.dashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- include "silhouette-operator.labels" . | nindent 4 }}
  {{- with .Values.metrics.dashboard.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  silhouette.json: |
    {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
