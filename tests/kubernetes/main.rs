//! The operator against a real API server: a file for each promise. See `silhouette_tests::kubernetes` for how it runs.

mod executing;
mod field_ownership;
mod observing;
mod one_operator_works;
mod plans_are_shown;
mod pod_templates_are_checked;
mod securing;
mod specs;
mod the_definition_is_waited_for;
mod the_plugin_shows_the_status;

/// A minimal cluster, for tests that only need the resource to exist.
const RESOURCE: &str = "
apiVersion: silhouette.dev/v1alpha1
kind: SilhouetteCluster
metadata: {name: demo}
spec:
  replicas: 3
  image: {name: \"silhouette-server:0.9.0\"}
  storage: {size: 1Gi}
  tls: {mode: Disabled}
";
