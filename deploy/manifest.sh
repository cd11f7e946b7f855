#!/bin/sh
# Prints deploy/operator.yaml: the operator's chart with its default values and its namespace, without what only Helm uses.
# HELM names the program, if it is not on the PATH.
set -eu
namespace=silhouette-system

objects=$("${HELM:-helm}" template silhouette-operator "$(dirname "$0")/../charts/silhouette-operator" --namespace $namespace)

cat <<END
# The Silhouette operator. Generated from charts/silhouette-operator by \`make docs-charts\`; do not edit.
#
# \`kubectl delete -f\` with this file deletes every SilhouetteCluster, because it contains their definition.
# To remove only the operator, delete its Deployment.
apiVersion: v1
kind: Namespace
metadata:
  name: $namespace
END
printf '%s\n' "$objects" | grep -vE '^(# Source: |# Generated from |$| *helm\.sh/| *app\.kubernetes\.io/managed-by: Helm$)'
