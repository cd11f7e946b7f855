{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "silhouette-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "silhouette-operator.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "silhouette-operator.selector" . | nindent 6 }}
  # Egress is not restricted, because the API server's address differs between installations.
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: http
          protocol: TCP
      {{- with .Values.networkPolicy.metrics }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
