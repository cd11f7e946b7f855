# A public list with an autoscaler and every route to the mirrors, which cannot be combined with full-values.yaml.
tls:
  mode: Managed
lists:
  - name: blocklist
    url: https://feeds.example/hosts.txt
    schedule: "@hourly"
    keys: Domain
    public: true
    signingKeySecretName: blocklist-key
    publicKey: 9cc2f2cb957e4ba89771d82e6b18d640533ec293c7a0d8139fa08c505fe6ae66
mirrors:
  origins: ["*"]
  resources:
    cpu:
      request: 0.5
mirrorAutoscaler:
  enabled: true
mirrorIngress:
  hostname: lists.example
  className: public
  secretName: lists-example-tls
  annotations:
    cert-manager.io/cluster-issuer: public
    nginx.ingress.kubernetes.io/limit-rps: "10"
    nginx.ingress.kubernetes.io/limit-burst-multiplier: "10"
    nginx.ingress.kubernetes.io/proxy-body-size: 2m
mirrorHttpRoute:
  parentRefs:
    - name: public
      namespace: gateways
  hostnames: [lists.example]
mirrorTlsRoute:
  parentRefs:
    - name: public
      namespace: gateways
  hostname: programs.lists.example
