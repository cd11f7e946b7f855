{{- if (.Values.metrics.prometheusRule).enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "silhouette-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- with .Values.metrics.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- include "silhouette-operator.labels" . | nindent 4 }}
spec:
  {{- $alerts := .Files.Get "files/alerts.yaml" }}
  {{- with .Values.metrics.prometheusRule.manual }}
  {{- $alerts | replace "MANUAL/" (printf "%s/" (trimSuffix "/" .)) | nindent 2 }}
  {{- else }}
  {{- regexReplaceAll "\n *runbook_url: .*" $alerts "" | nindent 2 }}
  {{- end }}
{{- end }}
