//! Turns what `silhouettectl` and Kubernetes report about a list into messages for its status. Pure.

/// The most warnings of a Job that the status shows.
const MAX_WARNINGS: usize = 16;

/// The longest message of a failure or a warning, in bytes. The condition may quote one for each list.
pub(super) const MAX_MESSAGE_BYTES: usize = 768;

/// The warnings in a Job's report. If there are too many, the last ones stay: they are about the whole list, and the first
/// about single lines of its files.
pub(super) fn warnings_in(report: &str) -> Vec<String> {
    let warnings: Vec<_> = report.lines().filter_map(|line| line.strip_prefix("warning: ")).collect();
    let last = &warnings[warnings.len().saturating_sub(MAX_WARNINGS)..];
    last.iter().map(|warning| for_status(warning)).collect()
}

/// The error of `silhouettectl` in the end of its output, without the usage that may follow it.
pub(super) fn error_in(output: &str) -> Option<String> {
    let lines = format!("\n{output}");
    let (_, error) = lines.rsplit_once("\nerror: ")?;
    error.split("\n\n").next().map(str::to_owned)
}

/// The value of a line such as `reason: WRONG_SIGNER` in a Job's report. Jobs of 0.9 write only warnings and errors.
pub(super) fn field_in<'a>(report: &'a str, name: &str) -> Option<&'a str> {
    report.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

/// The text without credentials, and of limited length.
pub(super) fn for_status(text: &str) -> String {
    let mut text = without_credentials(text);
    text.truncate(text.floor_char_boundary(MAX_MESSAGE_BYTES));
    text
}

/// The text in one line, with only the origin of each URL: feeds put credentials into all other parts. `silhouettectl`
/// does the same, but Kubernetes and its admission policies may quote a Job's arguments.
fn without_credentials(text: &str) -> String {
    let shorten = |word: &str| {
        let Some((scheme, rest)) = word.split_once("://") else { return word.to_owned() };
        let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
        format!("{scheme}://{}", authority.rsplit('@').next().unwrap_or_default())
    };
    text.split_whitespace().map(shorten).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_about_single_lines_do_not_displace_those_about_the_list() {
        let warnings = warnings_in(&("warning: a line\n".repeat(30) + "warning: the list\n"));
        assert_eq!(warnings[MAX_WARNINGS - 1..], ["the list"]);
    }
}
