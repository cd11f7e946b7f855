//! The operator's program knows the flags that the chart gives it.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::binaries::binary;

use crate::chart::{OPERATOR, Output, run, the};

/// The program's output for these arguments: help, if it accepts them.
fn asked(arguments: &[String]) -> Result<Output> {
    run(Command::new(binary("silhouette-operator")?).args(arguments).arg("--help"))
}

#[test]
fn the_program_knows_every_flag() -> Result<()> {
    for flags in [&[][..], &["--values", &OPERATOR.full_values()]] {
        let objects = OPERATOR.objects(flags)?;
        let container = &the(&objects, "Deployment")?["spec"]["template"]["spec"]["containers"][0];
        ensure!(container["command"] == serde_json::json!(["silhouette-operator"]), "another program");
        let arguments: Vec<String> = serde_json::from_value(container["args"].clone()).context("it has arguments")?;
        let known = asked(&arguments)?;
        ensure!(known.success, "{arguments:?}: {}", known.stderr);
        ensure!(!asked(&[&arguments[..], &["--no-such-flag".to_owned()]].concat())?.success, "any flag is taken");
    }
    Ok(())
}

#[test]
fn two_operators_run_unless_leader_election_is_off() -> Result<()> {
    for (values, replicas) in [
        ("extraArgs=[]", 2),
        ("replicas=3", 3),
        (r#"extraArgs=["--leader-election=false"]"#, 1),
        (r#"extraEnv=[{"name":"SILHOUETTE_OPERATOR_LEADER_ELECTION","value":"false"}]"#, 1),
    ] {
        let objects = OPERATOR.objects(&["--set-json", values])?;
        ensure!(the(&objects, "Deployment")?["spec"]["replicas"] == replicas, "{values}");
    }
    Ok(())
}
