{{- if .Values.metrics.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "silhouette-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- with .Values.metrics.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- include "silhouette-operator.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "silhouette-operator.selector" . | nindent 6 }}
  endpoints:
    - port: http
      # Keeps the cluster's namespace in the label `namespace` of its conditions, instead of the operator's.
      honorLabels: true
      interval: {{ .Values.metrics.serviceMonitor.interval }}
{{- end }}
