# Values that cannot be combined with those of full-values.yaml.
tls:
  mode: Provided
  secretName: graphs-certificate
