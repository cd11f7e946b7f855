# The API server checks the limits and rules of the custom resource definition; the chart does not repeat them.
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: {{ include "silhouette-cluster.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" . "more" .Values.labels) | nindent 4 }}
  {{- include "silhouette-cluster.annotations" (dict "context" . "more" .Values.annotations) }}
spec:
  replicas: {{ .Values.replicas }}
  {{- if .Values.hibernated }}
  hibernated: true
  {{- end }}
  image:
    name: {{ include "silhouette-cluster.image" . | quote }}
    pullPolicy: {{ .Values.image.pullPolicy }}
    {{- with .Values.image.pullSecrets }}
    pullSecrets:
      {{- toYaml . | nindent 6 }}
    {{- end }}
  storage:
    size: {{ .Values.storage.size | quote }}
    {{- with .Values.storage.storageClassName }}
    storageClassName: {{ . | quote }}
    {{- end }}
    onClusterDelete: {{ .Values.storage.onClusterDelete }}
  resources:
    memory: {{ .Values.resources.memory | quote }}
    {{- with .Values.resources.cpu }}
    cpu:
      {{- range $name, $cores := . }}
      {{ $name }}: {{ $cores | quote }}
      {{- end }}
    {{- end }}
  {{- with .Values.okvs }}
  okvs:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.pir }}
  pir:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if or .Values.rounds.maxBytes .Values.rounds.limits }}
  rounds:
    {{- with .Values.rounds.maxBytes }}
    maxBytes: {{ . | quote }}
    {{- end }}
    {{- with .Values.rounds.limits }}
    limits:
      {{- toYaml . | nindent 6 }}
    {{- end }}
  {{- end }}
  {{- $mode := required "tls.mode: use --set tls.mode=Managed for encryption and access control, or tls.mode=Disabled to accept that anyone who can reach the pods can read pairs and administer the cluster" .Values.tls.mode }}
  {{- $tls := deepCopy .Values.tls }}
  {{- if and (.Values.tlsRoute).parentRefs (not $tls.clients) (ne (toString $mode) "Provided") }}
  {{- $_ := set $tls "names" (append ($tls.names | default list) .Values.tlsRoute.hostname | uniq) }}
  {{- end }}
  {{- /* The host of each route goes only into the certificate of the pods behind it. */}}
  {{- $mirrors := deepCopy (.Values.mirrors | default dict) }}
  {{- if and (.Values.mirrorTlsRoute).parentRefs (not $mirrors.secretName) }}
  {{- $_ := set $mirrors "names" (append ($mirrors.names | default list) .Values.mirrorTlsRoute.hostname | uniq) }}
  {{- end }}
  tls:
    {{- toYaml $tls | nindent 4 }}
  {{- if ne (toString $mode) "Disabled" }}
  access:
    # The pod of `helm test`.
    - serviceAccount:
        name: {{ include "silhouette-cluster.name" . }}-test
      role: Worker
      worker: helm
      rounds: [helm-test/*]
    {{- with .Values.access }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- else if .Values.access }}
  access:
    {{- toYaml .Values.access | nindent 4 }}
  {{- end }}
  {{- with .Values.lists }}
  lists:
    {{- range . }}
    - {{ include "silhouette-cluster.withQuotedCores" . | indent 6 | trim }}
    {{- end }}
  {{- end }}
  {{- if include "silhouette-cluster.hasMirrors" . }}
  mirrors:
    {{- include "silhouette-cluster.withQuotedCores" $mirrors | nindent 4 }}
  {{- end }}
  monitoring:
    logs:
      level: {{ .Values.monitoring.logs.level }}
    metrics:
      discovery: {{ .Values.monitoring.metrics.discovery }}
    {{- with .Values.monitoring.traces.endpoint }}
    traces:
      endpoint: {{ . | quote }}
    {{- end }}
  {{- with .Values.network }}
  network:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  networkPolicy:
    mode: {{ .Values.networkPolicy.mode }}
    {{- with .Values.networkPolicy.operatorNamespace }}
    operatorNamespace: {{ . | quote }}
    {{- end }}
    {{- with .Values.networkPolicy.clients }}
    clients:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- with .Values.networkPolicy.metrics }}
    metrics:
      {{- toYaml . | nindent 6 }}
    {{- end }}
  {{- with .Values.scheduling }}
  {{- if or .priorityClassName .nodeSelector .tolerations .affinity .topology }}
  scheduling:
    {{- with .priorityClassName }}
    priorityClassName: {{ . | quote }}
    {{- end }}
    {{- with .nodeSelector }}
    nodeSelector:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- with .tolerations }}
    tolerations:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- with .affinity }}
    affinity:
      {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- with .topology }}
    topology:
      {{- toYaml . | nindent 6 }}
    {{- end }}
  {{- end }}
  {{- end }}
  {{- if eq (toString (.Values.security).user) "Platform" }}
  security:
    user: Platform
  {{- end }}
  {{- with .Values.inheritedMetadata }}
  inheritedMetadata:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.podTemplate }}
  podTemplate:
    {{- toYaml . | nindent 4 }}
  {{- end }}
