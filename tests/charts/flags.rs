//! The operator's program knows the flags that the chart gives it.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::binaries::binary;

use crate::chart::{OPERATOR, Output, only, run};

/// Lets the operator parse these arguments; `--help` keeps it from running.
fn parse(arguments: &[String]) -> Result<Output> {
    run(Command::new(binary("silhouette-operator")?).args(arguments).arg("--help"))
}

#[test]
fn the_program_knows_every_flag() -> Result<()> {
    for flags in [&[][..], &["--values", &OPERATOR.full_values()]] {
        let objects = OPERATOR.objects(flags)?;
        let container = &only(&objects, "Deployment")?["spec"]["template"]["spec"]["containers"][0];
        ensure!(container["command"] == serde_json::json!(["silhouette-operator"]), "the pod runs another program");
        let arguments: Vec<String> = serde_json::from_value(container["args"].clone()).context("no arguments")?;
        let parsed = parse(&arguments)?;
        ensure!(parsed.success, "{arguments:?}: {}", parsed.stderr);
        ensure!(
            !parse(&[&arguments[..], &["--no-such-flag".to_owned()]].concat())?.success,
            "an unknown flag is accepted"
        );
    }
    Ok(())
}

#[test]
fn the_authority_of_the_token_keys_is_mounted_where_its_flag_says() -> Result<()> {
    let objects = OPERATOR.objects(&["--values", &OPERATOR.full_values()])?;
    let pod = &only(&objects, "Deployment")?["spec"]["template"]["spec"];
    let (container, volume) = (&pod["containers"][0], &pod["volumes"][0]);
    let mount = &container["volumeMounts"][0];
    ensure!(volume["configMap"]["name"] == "issuer-authority" && volume["name"] == mount["name"], "{pod:#}");
    let authority = format!("--token-keys-ca={}/ca.crt", mount["mountPath"].as_str().context("nothing is mounted")?);
    let arguments: Vec<String> = serde_json::from_value(container["args"].clone()).context("no arguments")?;
    for flag in [authority, "--token-keys-url=https://issuer.example/keys".to_owned()] {
        ensure!(arguments.contains(&flag), "{flag} is not in {arguments:?}");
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
        ensure!(only(&objects, "Deployment")?["spec"]["replicas"] == replicas, "{values}");
    }
    Ok(())
}
