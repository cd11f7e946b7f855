//! Reports a command's progress on standard error.

use std::{
    fmt::Display,
    io::{self, Write as _},
    time::Duration,
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use silhouette_graph::{
    exchange::{AGREEMENT, CONFIRMATION, Progress},
    simulation::Algorithm,
};
use silhouette_text::{counted, printable};

/// How often the display moves even if nothing has changed, to show that the command is alive.
const TICK: Duration = Duration::from_millis(100);

/// Prints a line, unless standard error is closed. It may quote a node or another worker, so control characters are escaped.
pub(crate) fn report(sentence: &str) {
    let _ = writeln!(io::stderr().lock(), "{}", printable(sentence));
}

pub(crate) fn warn(warning: impl Display) {
    report(&format!("warning: {warning}"));
}

/// Says how many workers are simulated, if the result depends on that. `flag` sets their number.
pub(crate) fn report_workers(algorithm: Algorithm, workers: usize, vertices: usize, flag: &str) {
    if algorithm.depends_on_workers() {
        let workers = counted(workers, "worker", "workers");
        report(&format!("simulating {workers}; each adds noise, and {flag} sets their number"));
    }
    if let Some(warning) = algorithm.cost_warning(workers, vertices) {
        warn(warning);
    }
}

/// How far the workers have come with a round.
pub(crate) fn describe(Progress { round, published, workers, .. }: &Progress) -> String {
    let done = match round.as_str() {
        AGREEMENT => "joined",
        CONFIRMATION => "agreed",
        _ => "published",
    };
    let who = if published < workers { format!("{published} of {workers}") } else { "all".to_owned() };
    format!("{round}: {who} workers have {done}")
}

/// What the command is doing; it disappears when it is dropped. Without a terminal, nothing is drawn.
#[derive(Debug)]
pub(crate) struct Spinner(ProgressBar);

impl Spinner {
    pub(crate) fn new(what: impl Into<String>) -> Self {
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr()).with_message(what.into());
        if let Ok(style) = ProgressStyle::with_template("{spinner} {elapsed} {msg}") {
            bar.set_style(style);
        }
        bar.enable_steady_tick(TICK);
        Self(bar)
    }

    pub(crate) fn set(&self, what: impl Into<String>) {
        self.0.set_message(printable(&what.into()));
    }

    /// A function that prints a line which the spinner does not erase.
    pub(crate) fn printer(&self) -> impl Fn(&str) + use<> {
        let bar = self.0.clone();
        move |sentence| bar.suspend(|| report(sentence))
    }

    /// Reports a step that is also printed without a terminal, for logs.
    pub(crate) fn announce(&self, what: String) {
        if self.0.is_hidden() {
            report(&what);
        }
        self.set(what);
    }
}

impl Drop for Spinner {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}
