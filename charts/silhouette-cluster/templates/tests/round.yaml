{{/* One command of silhouettectl: the image has no shell, so each command is a container. The pairs are an annotation,
since a ConfigMap would be a second hook that stays behind. */}}
{{- define "silhouette-cluster.step" -}}
- name: {{ .name }}
  image: {{ include "silhouette-cluster.image" .context | quote }}
  imagePullPolicy: {{ .context.Values.image.pullPolicy }}
  command: [silhouettectl]
  args:
    {{- toYaml .args | nindent 4 }}
  env:
    - name: SILHOUETTECTL_ENDPOINTS
      value: {{ include "silhouette-cluster.endpoint" .context | quote }}
    - name: SILHOUETTECTL_TIMEOUT
      value: 2m
    # Unique to this pod, or a round of an earlier test could answer.
    - name: ROUND
      valueFrom:
        fieldRef:
          fieldPath: metadata.uid
    {{- if ne (toString .context.Values.tls.mode) "Disabled" }}
    - name: SILHOUETTECTL_CACERT
      value: /credentials/ca.crt
    - name: SILHOUETTECTL_TOKEN_FILE
      value: /credentials/token
    {{- end }}
  volumeMounts:
    - name: pairs
      mountPath: /pairs
      readOnly: true
    {{- if ne (toString .context.Values.tls.mode) "Disabled" }}
    - name: credentials
      mountPath: /credentials
      readOnly: true
    {{- end }}
  resources:
    requests:
      cpu: 10m
      memory: 256Mi
    limits:
      memory: 256Mi
  securityContext:
    allowPrivilegeEscalation: false
    readOnlyRootFilesystem: true
    capabilities:
      drop: [ALL]
{{- end -}}
{{- $start := list "round" "start" "helm-test/$(ROUND)" "--workers" "1" "--downloads" "forbidden" "--retention" "10m" -}}
{{- $publish := list "round" "publish" "helm-test/$(ROUND)" "--worker" "helm" "--from" "/pairs/pairs.tsv" -}}
{{- $wait := list "round" "wait" "helm-test/$(ROUND)" -}}
{{- $look := list "round" "get" "helm-test/$(ROUND)" "vertex-17" "--mode" "pir" "--expect" "3" -}}
# Runs a round as a client would: starts it, publishes, waits until it is Ready, looks a value up privately and checks it.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "silhouette-cluster.name" . }}-test
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" . "more" .Values.test.podLabels) | nindent 4 }}
  annotations:
    {{- with (.Values.inheritedMetadata).annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    # The pairs to publish: a key, a tab and a value per line.
    silhouette.dev/pairs: "vertex-17\t3\nvertex-18\t2\n"
spec:
  restartPolicy: Never
  {{- if ne (toString .Values.tls.mode) "Disabled" }}
  serviceAccountName: {{ include "silhouette-cluster.name" . }}-test
  {{- end }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    {{- if ne (toString (.Values.security).user) "Platform" }}
    runAsUser: 65532
    runAsGroup: 65532
    {{- end }}
    seccompProfile:
      type: RuntimeDefault
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.scheduling.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.scheduling.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  initContainers:
    {{- include "silhouette-cluster.step" (dict "name" "start" "args" $start "context" .) | nindent 4 }}
    {{- include "silhouette-cluster.step" (dict "name" "publish" "args" $publish "context" .) | nindent 4 }}
    {{- include "silhouette-cluster.step" (dict "name" "wait" "args" $wait "context" .) | nindent 4 }}
  containers:
    {{- include "silhouette-cluster.step" (dict "name" "look-up" "args" $look "context" .) | nindent 4 }}
  volumes:
    - name: pairs
      downwardAPI:
        items:
          - path: pairs.tsv
            fieldRef:
              fieldPath: metadata.annotations['silhouette.dev/pairs']
    {{- if ne (toString .Values.tls.mode) "Disabled" }}
    - name: credentials
      projected:
        sources:
          - serviceAccountToken:
              audience: silhouette.dev/{{ .Release.Namespace }}/{{ include "silhouette-cluster.name" . }}
              path: token
          - configMap:
              name: {{ include "silhouette-cluster.name" . }}-trust
    {{- end }}
