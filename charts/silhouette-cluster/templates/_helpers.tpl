{{/* The resource is named after the release: `helm install demo` creates slc/demo. */}}
{{- define "silhouette-cluster.name" -}}
{{- .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* The labels of an object. Takes the `context`, and optionally `more` labels, which replace inherited ones. */}}
{{- define "silhouette-cluster.labels" -}}
{{- $own := include "silhouette-cluster.ownLabels" .context | fromYaml }}
{{- $inherited := (.context.Values.inheritedMetadata).labels | default dict }}
{{- $all := mergeOverwrite (dict) $inherited (.more | default dict) }}
{{- range $name, $value := $all }}
{{- if not (hasKey $own $name) -}}
{{ dict $name $value | toYaml }}
{{ end }}
{{- end }}
{{- include "silhouette-cluster.ownLabels" .context }}
{{- end }}

{{/* The inherited annotations of an object, and `more`, as lines below its `metadata`. */}}
{{- define "silhouette-cluster.annotations" -}}
{{- $inherited := (.context.Values.inheritedMetadata).annotations | default dict }}
{{- with mergeOverwrite (dict) $inherited (.more | default dict) }}
  annotations:
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- end }}

{{- define "silhouette-cluster.ownLabels" -}}
app.kubernetes.io/name: silhouette
app.kubernetes.io/instance: {{ .Release.Name | quote }}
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

{{/* Not empty if one of `lists` is public. */}}
{{- define "silhouette-cluster.hasPublicList" -}}
{{- range .Values.lists }}{{ if .public }}true{{ end }}{{ end }}
{{- end }}

{{/* Not empty if the cluster has mirrors. An empty `mirrors` means none, but a public list needs them. */}}
{{- define "silhouette-cluster.hasMirrors" -}}
{{- if or .Values.mirrors (include "silhouette-cluster.hasPublicList" .) }}true{{ end }}
{{- end }}

{{/* `mirrors` or one of `lists` as YAML, with its cores as strings, since the API server refuses a number such as 0.5. */}}
{{- define "silhouette-cluster.withQuotedCores" -}}
{{- $section := deepCopy . }}
{{- range $name, $cores := ($section.resources).cpu }}
{{- $_ := set $section.resources.cpu $name (toString $cores) }}
{{- end }}
{{- toYaml $section }}
{{- end }}

{{/* Fails unless the cluster refuses plaintext. Takes the `context`, and a `message` for values that would accept it. */}}
{{- define "silhouette-cluster.requireTls" -}}
{{- $tls := .context.Values.tls }}
{{- if or (eq (toString $tls.mode) "Disabled") (eq (toString $tls.plaintext) "Accepted") }}
{{- fail .message }}
{{- end }}
{{- $running := lookup "silhouette.dev/v1alpha1" "SilhouetteCluster" .context.Release.Namespace (include "silhouette-cluster.name" .context) }}
{{- range dig "status" "conditions" list $running }}
{{- if and (eq .type "Encrypted") (has .reason (list "Disabled" "PlaintextAccepted")) }}
{{- fail "the running cluster still accepts plaintext: move it to TLS first, and expose it once the condition Encrypted is true" }}
{{- end }}
{{- end }}
{{- end }}
