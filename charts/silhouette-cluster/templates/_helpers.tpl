{{/* The resource is named after the release: `helm install demo` creates slc/demo. */}}
{{- define "silhouette-cluster.name" -}}
{{- .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- define "silhouette-cluster.labels" -}}
app.kubernetes.io/name: silhouette
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: cluster
app.kubernetes.io/part-of: silhouette
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "silhouette-cluster.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}

{{/* The address at which clients reach the Ready pods. */}}
{{- define "silhouette-cluster.endpoint" -}}
{{ include "silhouette-cluster.name" . }}.{{ .Release.Namespace }}.svc:7601
{{- end }}
