//! The definition that comes with the operator's chart is that of `crds/`, and outlives the release.

use anyhow::{Context as _, Result, ensure};
use silhouette_tests::documentation::page::root;

use crate::chart::{OPERATOR, of_kind, the, yaml};

#[test]
fn the_chart_has_the_definition_of_crds() -> Result<()> {
    let objects = OPERATOR.objects(&[])?;
    let mut definition = the(&objects, "CustomResourceDefinition")?.clone();
    let metadata = definition["metadata"].as_object_mut().context("it has metadata")?;
    let annotations = metadata["annotations"].as_object_mut().context("it has annotations")?;
    let kept = annotations.remove("helm.sh/resource-policy").is_some_and(|policy| policy == "keep");
    ensure!(kept, "the clusters would go with the release");
    for (tool, annotation, value) in [
        ("Argo CD", "argocd.argoproj.io/sync-options", "Prune=false"),
        ("Flux", "kustomize.toolkit.fluxcd.io/prune", "disabled"),
    ] {
        ensure!(annotations[annotation] == value, "{tool} would prune it, and every cluster: {annotations:?}");
    }
    metadata.remove("labels").context("it has labels")?;
    ensure!(definition == yaml(&root().join("crds/silhouetteclusters.yaml"))?, "it is another: run `make docs`");
    Ok(())
}

#[test]
fn the_definition_can_be_left_out() -> Result<()> {
    let objects = OPERATOR.objects(&["--set", "crds.install=false"])?;
    ensure!(of_kind(&objects, "CustomResourceDefinition").is_empty(), "it is there");
    Ok(())
}
