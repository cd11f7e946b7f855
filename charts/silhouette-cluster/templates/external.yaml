{{- $name := include "silhouette-cluster.name" . }}
{{- $isOpen := or (eq (toString .Values.tls.mode) "Disabled") (eq (toString .Values.tls.plaintext) "Accepted") }}
{{- if or (.Values.loadBalancer).enabled (.Values.grpcRoute).parentRefs }}
{{- if $isOpen }}
{{- fail "loadBalancer and grpcRoute need TLS with plaintext refused, or anyone outside could administer the cluster" }}
{{- end }}
{{- range (lookup "silhouette.dev/v1alpha1" "SilhouetteCluster" .Release.Namespace $name | dig "status" "conditions" list) }}
{{- if and (eq .type "Encrypted") (has .reason (list "Disabled" "PlaintextAccepted")) }}
{{- fail "the running cluster still accepts plaintext: move it to TLS first, and expose it once the condition Encrypted is true" }}
{{- end }}
{{- end }}
{{- end }}
{{- if (.Values.loadBalancer).enabled }}
{{- if .Values.networkPolicy.clients }}
{{- fail "networkPolicy.clients admits only pods and would block the load balancer: use loadBalancer.sourceRanges instead" }}
{{- end }}
{{- $targets := list $name }}
{{- if (.Values.network).advertisedAddress }}
{{- range until (int .Values.replicas) }}
{{- $targets = append $targets (printf "%s-%d" $name .) }}
{{- end }}
{{- end }}
{{- range $target := $targets }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $target }}-external
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" $) | nindent 4 }}
  {{- $annotations := $.Values.loadBalancer.annotations | default dict | toYaml | replace "{pod}" $target | fromYaml }}
  {{- include "silhouette-cluster.annotations" (dict "context" $ "more" $annotations) }}
spec:
  type: LoadBalancer
  {{- with ($.Values.network).ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  {{- with $.Values.loadBalancer.sourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  ports:
    - name: client
      port: 7601
      targetPort: client
  selector:
    silhouette.dev/cluster: {{ $name | quote }}
  {{- if ne $target $name }}
    statefulset.kubernetes.io/pod-name: {{ $target }}
  # A node that is not Ready still answers lookups.
  publishNotReadyAddresses: true
  {{- end }}
{{- end }}
{{- end }}
{{- with (.Values.grpcRoute).parentRefs }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata:
  name: {{ $name | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" $) | nindent 4 }}
  {{- include "silhouette-cluster.annotations" (dict "context" $) }}
spec:
  parentRefs:
    {{- toYaml . | nindent 4 }}
  {{- with $.Values.grpcRoute.hostnames }}
  hostnames:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - backendRefs:
        - name: {{ $name | quote }}
          port: 7601
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: {{ $name | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" $) | nindent 4 }}
  {{- include "silhouette-cluster.annotations" (dict "context" $) }}
spec:
  targetRefs:
    - group: ""
      kind: Service
      name: {{ $name | quote }}
  validation:
    hostname: {{ $name }}.{{ $.Release.Namespace }}.svc
    caCertificateRefs:
      - group: ""
        kind: ConfigMap
        name: {{ $name }}-trust
{{- end }}
