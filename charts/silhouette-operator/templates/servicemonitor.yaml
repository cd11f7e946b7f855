{{- if .Values.metrics.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "silhouette-operator.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" . "labels" .Values.metrics.serviceMonitor.labels) | nindent 2 }}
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
