{{- $name := include "silhouette-cluster.name" . }}
{{- $hasBalancer := (.Values.loadBalancer).enabled }}
{{- if or $hasBalancer (.Values.tlsRoute).parentRefs (.Values.grpcRoute).parentRefs }}
{{- $message := "loadBalancer, tlsRoute and grpcRoute need TLS with plaintext refused, or anyone outside could administer the cluster" }}
{{- include "silhouette-cluster.requireTls" (dict "context" . "message" $message) }}
{{- end }}
{{- if and $hasBalancer .Values.networkPolicy.clients }}
{{- fail "networkPolicy.clients admits only pods and would block the load balancer: use loadBalancer.sourceRanges instead" }}
{{- end }}
{{- $pods := list }}
{{- if (.Values.network).advertisedAddress }}
{{- range until (int .Values.replicas) }}
{{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- end }}
{{- end }}
{{- range $target := prepend $pods $name }}
{{- if or $hasBalancer (and ($.Values.tlsRoute).parentRefs (ne $target $name)) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $target }}-external
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" $) | nindent 4 }}
  {{- $annotations := and $hasBalancer $.Values.loadBalancer.annotations | default dict | toYaml | replace "{pod}" $target | fromYaml }}
  {{- include "silhouette-cluster.annotations" (dict "context" $ "more" $annotations) }}
spec:
  {{- if $hasBalancer }}
  type: LoadBalancer
  {{- with $.Values.loadBalancer.class }}
  loadBalancerClass: {{ . | quote }}
  {{- end }}
  {{- with $.Values.loadBalancer.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  {{- with $.Values.loadBalancer.sourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  {{- with ($.Values.network).ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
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
{{- with (.Values.tlsRoute).parentRefs }}
{{- $hosts := dict $name (required "tlsRoute.hostname: name the host that clients will connect to" $.Values.tlsRoute.hostname) }}
{{- range $pod := $pods }}
{{- if not (regexMatch "[{]pod[}].*:[0-9]+$" $.Values.network.advertisedAddress) }}
{{- fail "with tlsRoute, network.advertisedAddress needs a host for each pod, such as {pod}.silhouette.example:443" }}
{{- end }}
{{- $_ := set $hosts $pod (regexReplaceAll ":[0-9]+$" $.Values.network.advertisedAddress "" | replace "{pod}" $pod) }}
{{- end }}
{{- range $target, $host := $hosts }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata:
  name: {{ $target | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" $) | nindent 4 }}
  {{- include "silhouette-cluster.annotations" (dict "context" $) }}
spec:
  parentRefs:
    {{- toYaml $.Values.tlsRoute.parentRefs | nindent 4 }}
  hostnames:
    - {{ $host | quote }}
  rules:
    - backendRefs:
        - name: {{ eq $target $name | ternary $name (printf "%s-external" $target) | quote }}
          port: 7601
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
