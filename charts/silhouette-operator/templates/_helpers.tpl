{{/* The name of all objects: the release's name, extended by the chart's if it does not contain it. */}}
{{- define "silhouette-operator.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if contains .Chart.Name .Release.Name }}
{{- .Release.Name | trunc 63 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name .Chart.Name | trunc 63 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{/* Selector labels. The clusters' network policies admit pods with this name as administrators, so it is fixed. */}}
{{- define "silhouette-operator.selector" -}}
app.kubernetes.io/name: silhouette-operator
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "silhouette-operator.ownLabels" -}}
{{ include "silhouette-operator.selector" . }}
app.kubernetes.io/component: operator
app.kubernetes.io/part-of: silhouette
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | quote }}
{{- end }}

{{/*
Labels and annotations of an object. It takes `root`, and the object's `labels` and `annotations` if it has any. These take
precedence over the common ones, and the chart's own labels over both.
*/}}
{{- define "silhouette-operator.metadata" -}}
{{- $own := include "silhouette-operator.ownLabels" .root | fromYaml -}}
labels:
  {{- mergeOverwrite (dict) (.root.Values.commonLabels | default dict) (.labels | default dict) $own | toYaml | nindent 2 }}
{{- with mergeOverwrite (dict) (.root.Values.commonAnnotations | default dict) (.annotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The labels of an object that writes its annotations itself. */}}
{{- define "silhouette-operator.labels" -}}
{{ (include "silhouette-operator.metadata" (dict "root" .) | fromYaml).labels | toYaml }}
{{- end }}

{{- define "silhouette-operator.image" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else if eq $tag "latest" -}}
{{- fail "image.tag: set a version; `latest` changes over time" -}}
{{- else -}}
{{ .Values.image.repository }}:{{ $tag }}
{{- end -}}
{{- end }}

{{- define "silhouette-operator.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{ .Values.serviceAccount.name | default (include "silhouette-operator.fullname" .) }}
{{- else -}}
{{ required "serviceAccount.name: set the name of an existing account, or set serviceAccount.create to true" .Values.serviceAccount.name }}
{{- end -}}
{{- end }}

{{/* Role names include the release's namespace: two releases may grant something in one namespace, or everywhere. */}}
{{- define "silhouette-operator.role" -}}
{{ include "silhouette-operator.fullname" . }}:{{ .Release.Namespace }}
{{- end }}

{{/* The namespaces that the operator watches, as a YAML list. An empty list means all. */}}
{{- define "silhouette-operator.namespaces" -}}
{{- if eq .Values.watch.scope "Own" -}}
{{ list .Release.Namespace | toYaml }}
{{- else if eq .Values.watch.scope "Listed" -}}
{{- if not .Values.watch.namespaces -}}
{{- fail "watch.namespaces: list at least one namespace, or set watch.scope to All or Own" -}}
{{- end -}}
{{ .Values.watch.namespaces | uniq | toYaml }}
{{- else -}}
{{- if .Values.watch.namespaces -}}
{{- fail "watch.namespaces: only allowed if watch.scope is Listed" -}}
{{- end -}}
[]
{{- end -}}
{{- end }}

{{/* A binding's subject. */}}
{{- define "silhouette-operator.subject" -}}
- kind: ServiceAccount
  name: {{ include "silhouette-operator.serviceAccount" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
{{- end }}

{{/* The number of operators. Without leader election, two would both be active. */}}
{{- define "silhouette-operator.replicas" -}}
{{- $alone := has "--leader-election=false" (.Values.extraArgs | default list) -}}
{{- range .Values.extraEnv -}}
{{- $alone = or $alone (and (eq .name "SILHOUETTE_OPERATOR_LEADER_ELECTION") (eq (toString .value) "false")) -}}
{{- end -}}
{{ .Values.replicas | default (ternary 1 2 $alone) }}
{{- end }}

{{/* Not empty if the release has no cluster-wide permissions. */}}
{{- define "silhouette-operator.isTenant" -}}
{{- if eq (toString .Values.rbac.clusterRoles) "false" -}}
{{- if eq .Values.watch.scope "All" -}}
{{- fail "rbac.clusterRoles: watching all namespaces needs them; set watch.scope to Own or Listed" -}}
{{- end -}}
true
{{- end -}}
{{- end }}
