apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "silhouette-operator.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "silhouette-operator.metadata" (dict "root" .) | nindent 2 }}
spec:
  replicas: {{ include "silhouette-operator.replicas" . }}
  selector:
    matchLabels:
      {{- include "silhouette-operator.selector" . | nindent 6 }}
  # A new operator is running before an old one stops, so it can take over at once.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  template:
    metadata:
      {{- include "silhouette-operator.metadata" (dict "root" . "labels" .Values.podLabels "annotations" .Values.podAnnotations) | nindent 6 }}
    spec:
      serviceAccountName: {{ include "silhouette-operator.serviceAccount" . | quote }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      # The operator finishes its current reconciliation first, which may take a minute.
      terminationGracePeriodSeconds: 75
      {{- with .Values.podSecurityContext }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: silhouette-operator
          image: {{ include "silhouette-operator.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [silhouette-operator]
          args:
            - run
            - --http-addr=0.0.0.0:7605
            - --log-format={{ .Values.log.format }}
            - --log-level={{ .Values.log.level }}
            - --lease-name={{ include "silhouette-operator.fullname" . }}
            - --lease-namespace={{ .Release.Namespace }}
            {{- range include "silhouette-operator.namespaces" . | fromYamlArray }}
            - --namespace={{ . }}
            {{- end }}
            {{- with .Values.watch.selector }}
            - {{ printf "--selector=%s" . | quote }}
            {{- end }}
            {{- with (.Values.tokenKeys).url }}
            - {{ printf "--token-keys-url=%s" . | quote }}
            {{- end }}
            {{- if (.Values.tokenKeys).caConfigMap }}
            - --token-keys-ca=/etc/token-keys/ca.crt
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            # Without the default apiVersion spelled out, a change to server-side apply would report a conflict.
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.name
            # Nodes and the operator listen on IPv6 if the pod's primary address is IPv6.
            - name: POD_IP
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: status.podIP
            {{- if include "silhouette-operator.isTenant" . }}
            - name: SILHOUETTE_OPERATOR_IGNORE_MACHINES
              value: "true"
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: http
              containerPort: 7605
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 5
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.securityContext }}
          securityContext:
            {{- toYaml . | nindent 12 }}
          {{- end }}
      {{- with (.Values.tokenKeys).caConfigMap }}
          volumeMounts:
            - name: token-keys
              mountPath: /etc/token-keys
              readOnly: true
      volumes:
        - name: token-keys
          configMap:
            name: {{ . | quote }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ toYaml . | nindent 10 | trim }}
          labelSelector:
            matchLabels:
              {{- include "silhouette-operator.selector" $ | nindent 14 }}
        {{- end }}
      {{- end }}
