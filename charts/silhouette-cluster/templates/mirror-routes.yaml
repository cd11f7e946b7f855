{{- $service := printf "%s-mirror" (include "silhouette-cluster.name" .) }}
{{- $isForBrowsers := or (.Values.mirrorIngress).hostname (.Values.mirrorHttpRoute).parentRefs }}
{{- if or $isForBrowsers (.Values.mirrorTlsRoute).parentRefs }}
{{- $message := "mirrorIngress, mirrorHttpRoute and mirrorTlsRoute need TLS with plaintext refused, or anyone outside could read private series: use tls.mode=Managed" }}
{{- include "silhouette-cluster.requireTls" (dict "context" . "message" $message) }}
{{- end }}
{{- if $isForBrowsers }}
{{- if not (or (.Values.mirrors).publicSeries (include "silhouette-cluster.hasPublicList" .)) }}
{{- fail "mirrorIngress and mirrorHttpRoute serve only public lists: set public: true in one of lists, or mirrors.publicSeries" }}
{{- end }}
{{- if not (.Values.mirrors).origins }}
{{- fail "mirrorIngress and mirrorHttpRoute need mirrors.origins: name the pages that may make lookups, such as https://app.example, or * for all" }}
{{- end }}
{{- end }}
{{- with .Values.mirrorIngress }}
{{- if .hostname }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $service }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" $) | nindent 4 }}
  {{- include "silhouette-cluster.annotations" (dict "context" $ "more" .annotations) }}
spec:
  {{- with .className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  {{- if .secretName }}
  tls:
    - hosts:
        - {{ .hostname | quote }}
      secretName: {{ .secretName | quote }}
  {{- end }}
  rules:
    - host: {{ .hostname | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ $service }}
                port:
                  number: 7604
{{- else if or .className .secretName .annotations }}
{{- fail "mirrorIngress.hostname: name the host that browsers will connect to" }}
{{- end }}
{{- end }}
{{- with (.Values.mirrorHttpRoute).parentRefs }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $service }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" $) | nindent 4 }}
  {{- include "silhouette-cluster.annotations" (dict "context" $) }}
spec:
  parentRefs:
    {{- toYaml . | nindent 4 }}
  {{- with $.Values.mirrorHttpRoute.hostnames }}
  hostnames:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    - backendRefs:
        - name: {{ $service }}
          port: 7604
{{- end }}
{{- with (.Values.mirrorTlsRoute).parentRefs }}
{{- if not (include "silhouette-cluster.hasMirrors" $) }}
{{- fail "mirrorTlsRoute needs mirrors: say what they serve, such as mirrors.series={blocklist}" }}
{{- end }}
{{- $host := required "mirrorTlsRoute.hostname: name the host that programs will connect to" $.Values.mirrorTlsRoute.hostname }}
{{- if and ($.Values.tlsRoute).parentRefs (eq $host (toString $.Values.tlsRoute.hostname)) }}
{{- fail "mirrorTlsRoute.hostname must differ from tlsRoute.hostname, since the gateway routes by hostname" }}
{{- end }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata:
  name: {{ $service }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "silhouette-cluster.labels" (dict "context" $) | nindent 4 }}
  {{- include "silhouette-cluster.annotations" (dict "context" $) }}
spec:
  parentRefs:
    {{- toYaml . | nindent 4 }}
  hostnames:
    - {{ $host | quote }}
  rules:
    - backendRefs:
        - name: {{ $service }}
          port: 7601
{{- end }}
