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
