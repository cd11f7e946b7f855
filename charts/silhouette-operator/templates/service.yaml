apiVersion: v1
kind: Service
metadata:
  name: {{ include "silhouette-operator.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" . "annotations" .Values.metrics.service.annotations) | nindent 2 }}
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
