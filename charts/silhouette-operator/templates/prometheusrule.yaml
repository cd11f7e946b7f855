{{- if (.Values.metrics.prometheusRule).enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "silhouette-operator.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" . "labels" .Values.metrics.prometheusRule.labels) | nindent 2 }}
spec:
  {{- $alerts := .Files.Get "files/alerts.yaml" }}
  {{- with .Values.metrics.prometheusRule.manual }}
  {{- $alerts | replace "MANUAL/" (printf "%s/" (trimSuffix "/" .)) | nindent 2 }}
  {{- else }}
  {{- regexReplaceAll "\n *runbook_url: .*" $alerts "" | nindent 2 }}
  {{- end }}
{{- end }}
