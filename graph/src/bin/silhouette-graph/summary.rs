//! The summary of a computation, on standard output.

use anyhow::Result;
use serde_json::Value;
use silhouette_graph::{
    algorithms::Bin,
    simulation::{Measure, label},
};

use crate::{
    output::{Format, Rows, figure},
    progress::report,
};

/// Results that follow from what was published.
#[derive(Debug)]
pub(crate) struct Summary {
    format: Format,
    /// The name of each, its value, and its standard error if that is known.
    results: Vec<(String, f64, Option<f64>)>,
}

impl Summary {
    pub(crate) const fn new(format: Format) -> Self {
        Self { format, results: Vec::new() }
    }

    /// Whether people read it. Programs get all the results that they have always got.
    pub(crate) fn is_for_people(&self) -> bool {
        self.format == Format::Table
    }

    pub(crate) fn add(&mut self, name: impl Into<String>, value: f64) {
        self.results.push((name.into(), value, None));
    }

    pub(crate) fn add_estimate(&mut self, name: &str, value: f64, standard_error: f64) {
        self.results.push((name.to_owned(), value, Some(standard_error)));
    }

    /// Prints the results, and after them the errors that a simulation has measured.
    pub(crate) fn print(mut self, errors: Vec<Measure>) -> Result<()> {
        let has_estimates = self.results.iter().any(|(_, _, standard_error)| standard_error.is_some());
        if has_estimates {
            report("note: a standard error covers the noise only, not the bias of a method");
        }
        if !errors.is_empty() {
            report("note: this is a simulation; no ledger is charged, and errors come from the exact result");
        }
        for Measure { name, value } in errors {
            self.add(if self.is_for_people() { label(name) } else { name }, value);
        }
        let columns: &[&str] =
            if has_estimates { &["result", "value", "standard error"] } else { &["result", "value"] };
        let mut rows = Rows::new(columns);
        for (name, value, standard_error) in self.results {
            let row = [name.into(), figure(value), standard_error.map_or(Value::Null, figure)];
            rows.push(row.into_iter().take(columns.len()));
        }
        rows.print(self.format)
    }
}

/// What a summary calls a bin of a histogram.
pub(crate) fn bin_name(&Bin { from, to, .. }: &Bin) -> String {
    if from == to { format!("vertices of degree {from}") } else { format!("vertices of degree {from} to {to}") }
}
