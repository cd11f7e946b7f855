{{- if ne (toString .Values.tls.mode) "Disabled" }}
# The pod of `helm test` authenticates as this account, which has no permissions in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "silhouette-cluster.name" . }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "silhouette-cluster.labels" . | nindent 4 }}
automountServiceAccountToken: false
{{- end }}
