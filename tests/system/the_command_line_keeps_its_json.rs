//! Scripts read the JSON of `silhouettectl`, so a snapshot has every document. `INSTA_UPDATE=always` updates them.
//!
//! A field may be added. Any other difference needs a step in the changelog.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result};
use serde_json::Value;
use silhouette_harness::{
    certificates::Certificates, cluster::Cluster, configuration::Configuration, control::Control,
};
use silhouette_tests::system::recovery::lose_other_disks;

/// The fields whose values are the same in every run. Of all others, a snapshot has only the type.
const CONSTANT_FIELDS: [&str; 7] = ["spec", "phase", "key", "value", "keys", "verdict", "state"];

/// Commands, each with the fields of the document that it has printed.
#[derive(Default)]
struct Transcript(Vec<String>);

impl Transcript {
    /// Runs a command. Its `variables` are further arguments, which differ from run to run.
    async fn run(&mut self, control: &Control, line: &str, variables: &[&str]) -> Result<Value> {
        self.run_with_input(control, line, variables, "").await
    }

    async fn run_with_input(
        &mut self,
        control: &Control,
        line: &str,
        variables: &[&str],
        input: &str,
    ) -> Result<Value> {
        let arguments: Vec<_> = line.split(' ').chain(variables.iter().copied()).chain(["-ojson", "--yes"]).collect();
        let outcome = control.run_with_input(&arguments, input).await?;
        let document = serde_json::from_str(&outcome.stdout).with_context(|| format!("{line}: {outcome:?}"))?;
        let mut fields = BTreeSet::new();
        list_fields(&document, "", false, &mut fields);
        self.0.push(format!("$ {line}\n{}", String::from_iter(fields)));
        Ok(document)
    }

    fn assert_snapshot(self, name: &str) {
        let mut settings = insta::Settings::new();
        settings.set_snapshot_path(concat!(env!("CARGO_MANIFEST_DIR"), "/system/the_command_line_keeps_its_json"));
        settings.set_prepend_module_to_snapshot(false);
        settings.set_omit_expression(true);
        settings.bind(|| insta::assert_snapshot!(name, self.0.join("\n")));
    }
}

/// Adds a line for each field, with its path as `jq` spells it. The elements of an array share their lines.
fn list_fields(value: &Value, path: &str, is_constant: bool, lines: &mut BTreeSet<String>) {
    let shown = match value {
        Value::Object(fields) if !fields.is_empty() => {
            for (name, value) in fields {
                let name = if name.contains(':') { "ENDPOINT" } else { name };
                list_fields(value, &format!("{path}.{name}"), is_constant || CONSTANT_FIELDS.contains(&name), lines);
            }
            return;
        }
        Value::Array(elements) if !elements.is_empty() => {
            for element in elements {
                list_fields(element, &format!("{path}[]"), is_constant, lines);
            }
            return;
        }
        Value::Bool(_) if !is_constant => "boolean".to_owned(),
        Value::Number(_) if !is_constant => "number".to_owned(),
        Value::String(_) if !is_constant => "string".to_owned(),
        _ => value.to_string(),
    };
    lines.insert(format!("{path}: {shown}\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documents_of_rounds_match_their_snapshot() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, mut transcript) = (cluster.control(), Transcript::default());
    for line in [
        "round start default --workers 2 --dry-run",
        "round start default --workers 2",
        "round start stated --workers a,b --max-pairs 9 --max-key-bytes 8 --value-type f64 --on-conflict last --deadline 1h \
         --on-deadline seal --retention never --expected-lookups 2 --downloads forbidden --absent-keys undefined --small-hint",
        "round start plain --workers 1 --max-pairs 9 --on-conflict first --plain",
    ] {
        transcript.run(&control, line, &[]).await?;
    }
    for line in [
        "round publish default --worker w0 --from - --dry-run",
        "round publish default --worker w0 --from -",
        "round publish plain --worker w0 --from -",
    ] {
        transcript.run_with_input(&control, line, &[], "a\t1\n").await?;
    }
    transcript.run(&control, "round describe default", &[]).await?;
    transcript.run(&control, "round seal stated --dry-run", &[]).await?;
    // The phase after sealing depends on the moment.
    control.run(&["round", "seal", "default", "--yes"]).await?.succeeded()?;
    control.run(&["round", "wait", "plain"]).await?.succeeded()?;
    for line in [
        "round wait default",
        "round seal default",
        "round watch default",
        "round describe default",
        "round get default a absent",
        "round get default a --value-type bytes",
        "round pairs plain",
        "round delete default --dry-run",
        "round delete default plain",
        "round list",
    ] {
        transcript.run(&control, line, &[]).await?;
    }
    transcript.assert_snapshot("rounds");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documents_of_series_match_their_snapshot() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, mut transcript) = (cluster.control(), Transcript::default());
    let file = cluster.folder().join("signing.key").display().to_string();
    transcript.run(&control, "series keygen", &[&file]).await?;
    let key = transcript.run(&control, "series public-key", &[&file]).await?;
    let key = key["publicKey"].as_str().context("there is no public key")?;
    let publish = "series publish signed --keys domain --from -";
    for line in [format!("{publish} --dry-run --sign-with"), format!("{publish} --sign-with")] {
        transcript.run_with_input(&control, &line, &[&file], "a.example\n").await?;
    }
    transcript.run(&control, "series check signed a.example b.example ... --public-key", &[key]).await?;
    transcript.run(&control, "series get signed a.example b.example --public-key", &[key]).await?;
    let publish = "series publish prices --value-type u64 --from -";
    for line in [&format!("{publish} --dry-run"), publish, publish] {
        transcript.run_with_input(&control, line, &[], "a\t1\n").await?;
    }
    for line in [
        "series get prices a absent",
        "series list prices",
        "series rollback prices --dry-run",
        "series rollback prices",
        "series delete prices",
        "series list",
    ] {
        transcript.run(&control, line, &[]).await?;
    }
    transcript.assert_snapshot("series");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documents_of_a_cluster_match_their_snapshot() -> Result<()> {
    let mut cluster = Cluster::unformed(3, Configuration::short_times()).await?;
    let (control, mut transcript) = (cluster.control(), Transcript::default());
    transcript.run(&control, "cluster create --dry-run", &[]).await?;
    transcript.run(&control, "cluster create", &[]).await?;
    cluster.all_ready().await?;
    for line in [
        "cluster members",
        "cluster upgrade",
        "cluster limits",
        "cluster limits max_workers=2000",
        "cluster log-level info",
        "cluster transfer-leader --dry-run",
        "cluster transfer-leader",
        "cluster reconnect",
        "version",
    ] {
        cluster.settled().await?;
        transcript.run(&control, line, &[]).await?;
    }
    let (fourth, fifth) = (cluster.add_node().await?, cluster.add_node().await?);
    let added = [fourth, fifth].map(|index| cluster.node(index).addresses().client.to_string());
    for line in ["cluster add --dry-run", "cluster add"] {
        transcript.run(&control, line, &[&added[0], &added[1]]).await?;
    }
    cluster.all_ready().await?;
    for line in ["cluster remove 4 5 --dry-run", "cluster remove 4 5"] {
        transcript.run(&control, line, &[]).await?;
    }
    transcript.assert_snapshot("cluster");
    cluster.passed();
    Ok(())
}

/// A node is down, so that there are findings on every machine.
#[tokio::test(flavor = "multi_thread")]
async fn the_documents_of_a_damaged_cluster_match_their_snapshot() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let (control, mut transcript) = (cluster.control(), Transcript::default());
    control.run(&["round", "start", "open", "--workers", "1"]).await?.succeeded()?;
    cluster.settled().await?;
    let down = cluster.follower().await?;
    cluster.node_mut(down).kill()?;
    transcript.run(&control, "cluster status", &[]).await?;
    transcript.run(&control, "report", &[]).await?;
    lose_other_disks(&mut cluster, (down + 1) % 3).await?;
    transcript.run(&control, "cluster recover --dry-run", &[]).await?;
    transcript.run(&control, "cluster recover", &[]).await?;
    transcript.assert_snapshot("damaged_cluster");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documents_of_certificates_and_tokens_match_their_snapshot() -> Result<()> {
    let (cluster, certificates) = Certificates::cluster(1, Configuration::short_times()).await?;
    let control = cluster.control().with_certificate(Some(certificates.path("administrator")));
    let mut transcript = Transcript::default();
    let [folder, other] =
        [certificates.path(""), cluster.folder().join("other")].map(|path| path.display().to_string());
    let token = certificates.token(&control, "reader", &["--role", "reader"]).await?.display().to_string();
    transcript.run(&control, "token init --dir", &[&other]).await?;
    transcript.run(&control, "token list --dir", &[&folder]).await?;
    transcript.run(&control, "token revoke --dir", &[&folder, &token]).await?;
    for line in [
        "certificates create --client reader --dir",
        "certificates show --dir",
        "certificates revoke reader --dir",
        "certificates rotate --dir",
    ] {
        transcript.run(&control, line, &[&folder]).await?;
    }
    let status = control.run(&["cluster", "status", "-ojson"]).await?;
    let mut fields = BTreeSet::new();
    list_fields(&serde_json::from_str::<Value>(&status.stdout)?["nodes"][0]["tls"], ".nodes[].tls", false, &mut fields);
    transcript.0.push(format!("$ cluster status\n{}", String::from_iter(fields)));
    transcript.assert_snapshot("credentials");
    cluster.passed();
    Ok(())
}
