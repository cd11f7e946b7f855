//! Evaluates alerting rules and queries with Prometheus' own `promtool test rules`.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

/// Samples over time, and what queries must return once rules have run on them. Time starts at 0.
#[derive(Debug)]
pub struct RuleTest {
    sample_minutes: u32,
    evaluation_minutes: u32,
    series: Vec<Value>,
    checks: Vec<Value>,
}

impl RuleTest {
    /// A test with this many minutes between two samples, and between two evaluations of the rules.
    pub const fn new(sample_minutes: u32, evaluation_minutes: u32) -> Self {
        Self { sample_minutes, evaluation_minutes, series: Vec::new(), checks: Vec::new() }
    }

    /// Adds a series, with its values in promtool's notation.
    pub fn add_series(&mut self, name: &str, values: &str) {
        self.series.push(json!({ "series": name, "values": values }));
    }

    /// Expects a query to return exactly these labels and values at this minute.
    pub fn expect(&mut self, minute: u32, query: &str, samples: impl IntoIterator<Item = (String, u32)>) {
        let samples = samples.into_iter().map(|(labels, value)| json!({ "labels": labels, "value": value }));
        let samples: Vec<_> = samples.collect();
        self.checks.push(json!({ "expr": query, "eval_time": format!("{minute}m"), "exp_samples": samples }));
    }

    /// Expects that, among the alerts that match this selector, exactly these fire. Names lack the prefix `Silhouette`. A
    /// failure shows the `occasion`.
    pub fn expect_alerts(&mut self, minute: u32, selector: &str, names: &[&str], occasion: &str) {
        let query = format!(r#"group by (alertname) (ALERTS{{alertstate="firing", {selector}}}) # {occasion}"#);
        self.expect(minute, &query, names.iter().map(|name| (format!(r#"{{alertname="Silhouette{name}"}}"#), 1)));
    }

    /// Fails unless these rules, as the text of a rule file, give all expected results.
    pub fn run(&self, promtool: &Path, rules: &str) -> Result<()> {
        let folder = tempfile::tempdir().context("cannot make a folder")?;
        fs::write(folder.path().join("rules.yaml"), rules)?;
        let tests = json!({
            "rule_files": ["rules.yaml"],
            "evaluation_interval": format!("{}m", self.evaluation_minutes),
            "tests": [{
                "interval": format!("{}m", self.sample_minutes),
                "input_series": self.series,
                "promql_expr_test": self.checks,
            }],
        });
        let file = folder.path().join("test.yaml");
        fs::write(&file, tests.to_string())?;
        let output =
            Command::new(promtool).args(["test", "rules"]).arg(file).output().context("cannot run promtool")?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
        Ok(())
    }
}
