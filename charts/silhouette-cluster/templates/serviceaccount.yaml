{{- if ne (toString .Values.tls.mode) "Disabled" }}
# The pod of `helm test` authenticates as this account, which has no permissions in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "silhouette-cluster.name" . }}-test
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" .) | nindent 4 }}
  {{- include "silhouette-cluster.annotations" (dict "context" .) }}
automountServiceAccountToken: false
{{- end }}
