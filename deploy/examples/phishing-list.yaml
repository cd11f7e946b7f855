# One signed list of URLs from three feeds, without the pages that you know to be harmless. Put in your URLs, and then:
#
#   silhouettectl series keygen signing.key    # prints the key for publicKey below, and for your readers
#   kubectl create secret generic phishing-key --from-file signing.key
#   kubectl create secret generic reports --from-file url    # a file with a URL that has your key
#   kubectl create secret generic vendor --from-file headers    # a file with lines such as Authorization: Bearer TOKEN
#   kubectl apply --server-side -f phishing-list.yaml
#   kubectl wait --for=condition=ListsFresh slc/demo --timeout=10m
#
# public-list.yaml shows how to serve a list to anyone.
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
    - name: phishing
      schedule: "@hourly"
      keys: Url
      # If one of these fails, readers keep the last list, and `kubectl describe slc demo` names the source.
      sources:
        - url: https://feeds.example/urls.txt
        - secretName: reports
          column: url
        - url: https://vendor.example/phishing.txt
          secretName: vendor
      allowlists:
        - url: https://intranet.example/partners.txt
      # To remove a false entry, add it here and apply this file again. A job runs at once.
      allow:
        - https://forms.example/our-survey
      signingKeySecretName: phishing-key
      # Replace this with the key that keygen printed. Jobs refuse to sign with any other.
      publicKey: 9cc2f2cb957e4ba89771d82e6b18d640533ec293c7a0d8139fa08c505fe6ae66
      staleAfterSeconds: 10800
