{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "silhouette-operator.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" .) | nindent 2 }}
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
