//! The definition that comes with the operator's chart equals the one in `crds/`, and outlives the release.

use anyhow::{Context as _, Result, ensure};
use silhouette_tests::documentation::page::root;

use crate::chart::{OPERATOR, of_kind, only, yaml};

#[test]
fn the_chart_has_the_current_definition_and_protects_it_from_deletion() -> Result<()> {
    let objects = OPERATOR.objects(&[])?;
    let mut definition = only(&objects, "CustomResourceDefinition")?.clone();
    let metadata = definition["metadata"].as_object_mut().context("no metadata")?;
    let annotations = metadata["annotations"].as_object_mut().context("no annotations")?;
    let kept = annotations.remove("helm.sh/resource-policy").is_some_and(|policy| policy == "keep");
    ensure!(kept, "uninstalling would delete every cluster");
    for (tool, annotation, value) in [
        ("Argo CD", "argocd.argoproj.io/sync-options", "Prune=false"),
        ("Flux", "kustomize.toolkit.fluxcd.io/prune", "disabled"),
    ] {
        ensure!(annotations[annotation] == value, "{tool} would prune it, and every cluster: {annotations:?}");
    }
    metadata.remove("labels").context("no labels")?;
    ensure!(definition == yaml(&root().join("crds/silhouetteclusters.yaml"))?, "the two differ; run `make docs`");
    Ok(())
}

#[test]
fn the_definition_can_be_left_out() -> Result<()> {
    let objects = OPERATOR.objects(&["--set", "crds.install=false"])?;
    ensure!(of_kind(&objects, "CustomResourceDefinition").is_empty(), "the definition is rendered");
    Ok(())
}
