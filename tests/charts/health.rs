//! The script by which Argo CD judges a SilhouetteCluster, run as Argo CD runs it: the resource is `obj`, and the script returns
//! a status and a message.

use anyhow::{Context as _, Result, ensure};
use mlua::{Lua, LuaSerdeExt as _};
use serde_json::{Value, json};
use silhouette_tests::documentation::page::root;

use crate::chart::yaml;

/// The entry of the ConfigMap `argocd-cm`.
const ENTRY: &str = "resource.customizations.health.silhouette.dev_SilhouetteCluster";

/// The script in the file that users merge into that `ConfigMap`.
fn script() -> Result<String> {
    let entry = yaml(&root().join("deploy/gitops/argocd-cm.yaml"))?;
    Ok(entry["data"][ENTRY].as_str().context("the entry is not text")?.to_owned())
}

/// The script's verdict on a resource of generation 2 with this status.
fn health_of(status: &Value) -> Result<(String, String)> {
    let lua = Lua::new();
    let resource = json!({"metadata": {"name": "demo", "generation": 2}, "status": status});
    // Argo CD leaves null fields out.
    let options = mlua::serde::SerializeOptions::new().serialize_none_to_null(false).serialize_unit_to_null(false);
    let resource = lua.to_value_with(&resource, options).map_err(|error| anyhow::anyhow!("{error}"))?;
    let run = || -> mlua::Result<(String, String)> {
        lua.globals().set("obj", resource)?;
        let health: mlua::Table = lua.load(script().map_err(mlua::Error::external)?).eval()?;
        Ok((health.get("status")?, health.get("message")?))
    };
    run().map_err(|error| anyhow::anyhow!("the script fails: {error}"))
}

/// A status of that generation in which only these conditions are true.
fn status(generation: i64, true_conditions: &[&str]) -> Value {
    let kinds = ["Ready", "Reconciling", "Stalled", "Quorate", "DataReady", "Degraded"];
    let condition = |kind: &&str| {
        let holds = if true_conditions.contains(kind) { "True" } else { "False" };
        json!({"type": kind, "status": holds, "reason": "Reason", "message": format!("{kind} is {holds}")})
    };
    json!({"observedGeneration": generation, "conditions": kinds.iter().map(condition).collect::<Vec<_>>()})
}

#[test]
fn argo_cd_judges_a_cluster_as_its_conditions_do() -> Result<()> {
    let not_looked_at = "the operator has not looked at it yet";
    let cases = [
        ("before it is observed", Value::Null, "Progressing", not_looked_at),
        ("just created", json!({"observedGeneration": -1}), "Progressing", not_looked_at),
        ("an unobserved spec", status(1, &["Ready", "Quorate", "DataReady"]), "Progressing", not_looked_at),
        ("all is well", status(2, &["Ready", "Quorate", "DataReady"]), "Healthy", "Ready is True"),
        ("two pods share a machine", status(2, &["Ready", "Quorate", "Degraded"]), "Healthy", "Ready is True"),
        ("during an update", status(2, &["Reconciling", "Quorate"]), "Progressing", "Reconciling is True"),
        ("it needs manual action", status(2, &["Stalled", "Quorate"]), "Degraded", "Stalled is True"),
        ("no condition is true", status(2, &[]), "Progressing", not_looked_at),
    ];
    for (what, status, health, message) in cases {
        let found = health_of(&status).context(what)?;
        ensure!(found == (health.to_owned(), message.to_owned()), "{what}: {found:?}");
    }
    Ok(())
}
