//! Reads files as a publisher does, and checks the verdicts and warnings of the result.

use silhouette_fuzz::next_seed;
use silhouette_lists::{Allowlist, Columns, Compilation, FileError, Input, KeyKind, Layout, List};

pub(crate) struct Outcome {
    pub(crate) list: List,
    pub(crate) warnings: Vec<String>,
}

/// Reads an allowlist and some sources, each with its columns unless those are empty.
pub(crate) fn try_read(kind: KeyKind, allowlist: &[u8], sources: &[(&[u8], &str)]) -> Result<Outcome, FileError> {
    let (allowlist, summary) =
        Allowlist::seeded(kind, next_seed()).map_err(FileError::Random)?.read_file(allowlist, None, |_| Ok(()))?;
    let (mut builder, mut warnings) = (allowlist.into_builder(), summary.warnings);
    for (content, columns) in sources {
        let columns = (!columns.is_empty()).then(|| columns.parse::<Columns>().expect(columns));
        let summary;
        (builder, summary) = builder.read_file(*content, columns.as_ref(), |value| Ok(value.into()), |_| Ok(()))?;
        warnings.extend(summary.warnings);
    }
    let list = builder.finish()?;
    warnings.extend(list.warnings());
    Ok(Outcome { list, warnings })
}

pub(crate) fn read(kind: KeyKind, content: &str) -> Outcome {
    allowing(kind, content, "")
}

/// Reads a source about which the publisher has stated more than its columns.
pub(crate) fn read_as(kind: KeyKind, content: &str, layout: Layout<'_>) -> Outcome {
    let input = Input { name: "source".into(), identity: "source".into(), is_allowlist: false, is_downloaded: false };
    let compilation = Compilation::new(kind, vec![input]).expect("there is randomness");
    let read = compilation.read_file(content.as_bytes(), layout, |value| Ok(value.into()), |_| Ok(()));
    let (list, report) = read.expect(content).finish().expect("the list is short");
    Outcome { list, warnings: report.warnings }
}

pub(crate) fn allowing(kind: KeyKind, content: &str, allowlist: &str) -> Outcome {
    try_read(kind, allowlist.as_bytes(), &[(content.as_bytes(), "")]).expect(content)
}

pub(crate) fn table(kind: KeyKind, content: &str, columns: &str) -> Outcome {
    try_read(kind, b"", &[(content.as_bytes(), columns)]).expect(content)
}

pub(crate) fn refusal(kind: KeyKind, content: &str) -> String {
    try_read(kind, b"", &[(content.as_bytes(), "")]).err().expect(content).to_string()
}

impl Outcome {
    pub(crate) fn has(&self, key: &str) -> bool {
        self.list.vartime_find(key.as_bytes()).expect(key).is_some()
    }

    /// Checks the verdicts of keys that are separated by blanks.
    #[track_caller]
    pub(crate) fn lists(self, listed: &str, unlisted: &str) -> Self {
        assert_eq!(listed.split_whitespace().find(|key| !self.has(key)), None, "not listed; {:?}", self.warnings);
        assert_eq!(unlisted.split_whitespace().find(|key| self.has(key)), None, "listed; {:?}", self.warnings);
        self
    }

    /// Checks that the warnings contain these texts, one each.
    #[track_caller]
    pub(crate) fn warns(self, parts: &[&str]) {
        let are_expected = self.warnings.iter().zip(parts).all(|(warning, part)| warning.contains(part));
        assert!(are_expected && self.warnings.len() == parts.len(), "{:?}", self.warnings);
    }
}
