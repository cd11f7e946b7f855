//! `--job-report`: tells a scheduler how a run went, since nobody reads the log of a job that succeeds.
//!
//! Each line is `warning: TEXT` or `error: TEXT` for people, or `reason: NAME` or `pause: SECONDS` for programs. The error
//! comes last, because the operator of 0.9 takes all that follows its label for the message.

use std::{fs, path::Path};

use crate::{
    failure::{Exit, Failure},
    terminal::{Terminal, printed_warnings},
    text::printable,
};

/// Kubernetes keeps 4 KiB of a container's termination message, and 12 KiB of a pod's. This allows for three sidecars.
const MAX_BYTES: usize = 3 << 10;
/// How much of each end of a long message is kept. The cause is at its beginning, and the remedy at its end.
const END_BYTES: usize = 450;
const OMISSION: &str = "warning: earlier warnings are only in the log\n";

/// Writes the report, and returns the exit code of a job with this outcome.
pub(crate) fn finish(path: &Path, terminal: Terminal, outcome: &Result<Exit, Failure>) -> Exit {
    let ending = outcome.as_ref().err().map_or_default(describe);
    // The exit code must still say whether the list was published.
    if let Err(cause) = fs::write(path, render(&printed_warnings(), ending)) {
        terminal.warn(&[format!("cannot write the job report {}: {cause}", path.display())]);
    }
    match outcome {
        Ok(exit) => *exit,
        Err(failure) if failure.is_permanent() => Exit::DoNotRetry,
        Err(failure) => failure.exit(),
    }
}

/// The lines about a failure.
fn describe(failure: &Failure) -> Vec<String> {
    let pause = failure.requested_pause().map(|pause| pause.as_secs().to_string());
    let fields = [("reason", failure.reason()), ("pause", pause), ("error", failure.sentence())];
    fields.into_iter().filter_map(|(label, text)| Some(line(label, &text?))).collect()
}

/// If not all lines fit, the last ones stay: they are about the whole list, and the first about single lines of its file.
fn render(warnings: &[String], ending: Vec<String>) -> String {
    let lines = warnings.iter().map(|warning| line("warning", warning)).chain(ending);
    let mut report = String::new();
    for line in lines.rev() {
        if OMISSION.len() + line.len() + report.len() > MAX_BYTES {
            return format!("{OMISSION}{report}");
        }
        report.insert_str(0, &line);
    }
    report
}

fn line(label: &str, message: &str) -> String {
    let mut message = printable(message);
    if message.len() > 2 * END_BYTES {
        let middle = message.floor_char_boundary(END_BYTES)..message.ceil_char_boundary(message.len() - END_BYTES);
        message.replace_range(middle, " ... ");
    }
    format!("{label}: {message}\n")
}

#[cfg(test)]
mod tests {
    use silhouette_client::Reason;

    use super::*;

    #[test]
    fn each_message_takes_one_line() {
        assert_eq!(render(&[], Vec::new()), "");
        assert_eq!(render(&["a\nerror: b".to_owned()], vec![line("error", "c")]), "warning: a\\nerror: b\nerror: c\n");
    }

    #[test]
    fn the_reason_of_a_failure_comes_before_its_error() {
        let failure = Failure::TooLarge { problem: "too long".to_owned(), reason: Reason::KeyTooLong };
        assert_eq!(describe(&failure), ["reason: KEY_TOO_LONG\n", "error: too long [KEY_TOO_LONG]\n"]);
        assert_eq!(describe(&Failure::Interrupted), ["error: interrupted\n"]);
    }

    #[test]
    fn a_long_report_keeps_its_last_warnings_and_both_ends_of_its_error() {
        let warnings: Vec<_> = (1..=500).map(|number| format!("number {number}")).collect();
        let report = render(&warnings, vec![line("error", &format!("cause{}; remedy", "\u{20ac}".repeat(5_000)))]);
        assert!(report.len() <= MAX_BYTES && report.starts_with(OMISSION), "{report}");
        assert!(report.contains("number 500\nerror: cause") && report.ends_with("; remedy\n"), "{report}");
    }
}
