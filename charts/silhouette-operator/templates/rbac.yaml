{{- if .Values.rbac.create }}
{{- $role := include "silhouette-operator.role" . }}
{{- $namespaces := include "silhouette-operator.namespaces" . | fromYamlArray }}
{{- if not (include "silhouette-operator.isTenant" .) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  {{- include "silhouette-operator.metadata" (dict "root" .) | nindent 2 }}
rules:
  {{- include "silhouette-operator.rules.everywhere" . | nindent 2 }}
  {{- if not $namespaces }}
  {{- include "silhouette-operator.rules.watched" . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  {{- include "silhouette-operator.metadata" (dict "root" .) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $role }}
subjects:
  {{- include "silhouette-operator.subject" . | nindent 2 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "silhouette-operator.fullname" . }}-lease
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" .) | nindent 2 }}
rules:
  {{- include "silhouette-operator.rules.lease" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "silhouette-operator.fullname" . }}-lease
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" .) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "silhouette-operator.fullname" . }}-lease
subjects:
  {{- include "silhouette-operator.subject" . | nindent 2 }}
{{- range $namespace := $namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $role }}
  namespace: {{ $namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" $) | nindent 2 }}
rules:
  {{- include "silhouette-operator.rules.watched" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $role }}
  namespace: {{ $namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" $) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $role }}
subjects:
  {{- include "silhouette-operator.subject" $ | nindent 2 }}
{{- end }}
{{- if not (include "silhouette-operator.isTenant" .) }}
---
# Lets the administrators and editors of a namespace manage clusters in it, and its viewers see them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}-edit
  {{- include "silhouette-operator.metadata" (dict "root" . "labels" (dict "rbac.authorization.k8s.io/aggregate-to-admin" "true" "rbac.authorization.k8s.io/aggregate-to-edit" "true")) | nindent 2 }}
rules:
- apiGroups: [silhouette.dev]
  resources: [silhouetteclusters, silhouetteclusters/scale]
  verbs: [create, delete, deletecollection, patch, update]
# So that a tenant can grant these to an operator of its own. Before Kubernetes 1.35, the built-in roles have the same events
# only in the core group.
- apiGroups: [silhouette.dev]
  resources: [silhouetteclusters/status]
  verbs: [patch]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [list, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}-view
  {{- include "silhouette-operator.metadata" (dict "root" . "labels" (dict "rbac.authorization.k8s.io/aggregate-to-view" "true")) | nindent 2 }}
rules:
- apiGroups: [silhouette.dev]
  resources: [silhouetteclusters, silhouetteclusters/status, silhouetteclusters/scale]
  verbs: [get, list, watch]
{{- end }}
{{- end }}
