{{- if (.Values.metrics.dashboard).enabled }}
# Grafana's sidecar loads ConfigMaps that have the label which is set in Grafana's chart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "silhouette-operator.fullname" . }}-dashboard
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" . "labels" .Values.metrics.dashboard.labels "annotations" .Values.metrics.dashboard.annotations) | nindent 2 }}
data:
  silhouette.json: |
    {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
