{{- if (.Values.metrics.podMonitor).enabled }}
# Discovers the nodes of all clusters. Their metrics get the cluster's name as the label `silhouette_cluster`.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "silhouette-operator.fullname" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" . "labels" .Values.metrics.podMonitor.labels) | nindent 2 }}
spec:
  namespaceSelector:
    {{- with include "silhouette-operator.namespaces" . | fromYamlArray }}
    matchNames:
      {{- toYaml . | nindent 6 }}
    {{- else }}
    any: true
    {{- end }}
  selector:
    matchExpressions:
      - key: silhouette.dev/cluster
        operator: Exists
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.metrics.podMonitor.interval }}
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_silhouette_dev_cluster]
          targetLabel: silhouette_cluster
{{- end }}
