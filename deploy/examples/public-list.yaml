# A signed list that anyone may query privately, also from a browser. A job downloads it every hour, one node keeps it, and two
# mirrors answer. Put in the URL of your list and your host name, and then:
#
#   silhouettectl series keygen signing.key    # prints the key for publicKey below, and for your readers
#   kubectl create secret generic blocklist-key --from-file signing.key
#   kubectl apply --server-side -f public-list.yaml
#   kubectl wait --for=condition=ListsFresh slc/demo --timeout=10m
#   silhouettectl series check blocklist phishing.example --endpoints https://lists.example/ --public-key PUBLIC_KEY
#
# Keep a copy of signing.key, and of the Secret demo-ca: see "Back up and restore" in docs/operating/kubernetes-changes.md.
# `kubectl describe slc demo` shows the list, and why a download has failed. docs/guides/kubernetes-list.md explains each step.
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata:
  name: demo
spec:
  replicas: 1
  image:
    name: silhouette:0.11.0
  storage:
    size: 1Gi
  resources:
    memory: 1Gi
  tls:
    mode: Managed
  lists:
    - name: blocklist
      url: https://feeds.example/hosts.txt
      schedule: "@hourly"
      keys: Domain
      public: true
      # true also lets anyone download the whole list, which suits readers with many keys. You pay for that traffic.
      publicDownloads: false
      signingKeySecretName: blocklist-key
      # Replace this with the key that keygen printed. Jobs refuse to sign with any other.
      publicKey: 9cc2f2cb957e4ba89771d82e6b18d640533ec293c7a0d8139fa08c505fe6ae66
      # ListsFresh turns false after three hours without a new list. Readers keep the last one while its signature is valid.
      staleAfterSeconds: 10800
      resources:
        memory: 1Gi
  mirrors:
    # Remove this field to leave it to an autoscaler.
    replicas: 2
    origins: ["*"]
    resources:
      # As much as the node, so that a list that fits there fits here.
      memory: 1Gi
---
# Readers reach the mirrors through this Ingress, at https://lists.example/. Add ingressClassName if Kubernetes has no default class.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: demo-mirror
  # Each visitor may send 100 requests at once, and then 10 per second, of up to 2 MiB. Every controller has its own annotations
  # for that, and ignores those of the others.
  annotations:
    # For Traefik, create the two middlewares in docs/operating/going-public.md, and add this line with your namespace:
    # traefik.ingress.kubernetes.io/router.middlewares: NAMESPACE-any-origin@kubernetescrd,NAMESPACE-visitors@kubernetescrd
    #
    # For ingress-nginx, which was retired in March 2026, and for controllers that read its annotations:
    nginx.ingress.kubernetes.io/limit-rps: "10"
    nginx.ingress.kubernetes.io/limit-burst-multiplier: "10"
    nginx.ingress.kubernetes.io/proxy-body-size: 2m
spec:
  tls:
    # A certificate that browsers trust, such as one from cert-manager.
    - hosts: [lists.example]
      secretName: lists-example-tls
  rules:
    - host: lists.example
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: demo-mirror
                port:
                  number: 7604
