{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "silhouette-operator.serviceAccount" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" . "annotations" .Values.serviceAccount.annotations) | nindent 2 }}
# The operator's pods ask for a token, and no others get one.
automountServiceAccountToken: false
{{- end }}
