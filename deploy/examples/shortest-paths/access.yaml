# Adds a rule to the `access` of a cluster that already has some, such as that of production.yaml:
#
#   kubectl patch slc demo --type json --patch-file deploy/examples/shortest-paths/access.yaml
#
# If Helm or a file of yours manages the cluster, add the value to `access` there instead.

# Pod 3 of the Job publishes as w3, and looks values up.
- op: add
  path: /spec/access/-
  value:
    serviceAccount: {name: shortest-paths}
    role: Worker
    worker: w{completion}
    rounds: [paths/*]
    storage: 512Mi
    openRounds: 4
