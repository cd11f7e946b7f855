apiVersion: v1
kind: Service
metadata:
  name: {{ include "silhouette-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "silhouette-operator.labels" . | nindent 4 }}
  {{- with .Values.metrics.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  # Headless, so that Prometheus scrapes every operator, including standbys.
  clusterIP: None
  selector:
    {{- include "silhouette-operator.selector" . | nindent 4 }}
  ports:
    - name: http
      port: 7605
      targetPort: http
      appProtocol: http
