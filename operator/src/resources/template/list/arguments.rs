//! Turns a list's entry into the arguments of `silhouettectl`, and the files that they name.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::{
    api::{KeyKind, ListEntry},
    labels,
    resources::HEADERS_FILE,
};

/// Where the files are mounted.
pub(super) const FILES_DIRECTORY: &str = "/etc/silhouette-list";

/// Entries of Secrets. No others are mounted, except for the headers.
const SIGNING_KEY_FILE: &str = "signing.key";
const URL_FILE: &str = "url";

/// The file with the entries of `allow`.
const ALLOW_FILE: &str = "allow";

#[derive(Debug, Default)]
pub(super) struct Arguments {
    pub(super) words: Vec<String>,
    /// The sources of a projected volume.
    pub(super) files: Vec<Value>,
}

impl Arguments {
    /// `with_headers` names those of the Secrets with a source's URL that also have headers.
    ///
    /// A column and headers belong to the source or allowlist before them. Allowlists therefore come first, so that such flags
    /// in `args` stay with the source.
    pub(super) fn of(list: &ListEntry, with_headers: &BTreeSet<String>) -> Self {
        let mut arguments = Self::default();
        arguments.words.extend(["series", "publish", &list.name].map(escape));
        arguments.add_allowlists(list);
        let sources = list.all_sources();
        for (number, source) in (1..).zip(&sources) {
            let prefix = if list.sources.is_empty() { String::new() } else { format!("source-{number}-") };
            let (secret, has_url) = (source.secret_name.as_deref(), source.url.is_some());
            arguments.add("from", source.url.as_deref());
            arguments.add_secret("from-url-file", secret.filter(|_| !has_url), URL_FILE, &prefix);
            // The flags of the whole list follow the last source. Another order would change the template of existing Jobs.
            let whole = (number == sources.len()).then_some(list);
            arguments.add("keys", whole.and_then(|list| list.keys).map(KeyKind::as_str));
            arguments.add("column", source.column.as_deref());
            arguments.add("min-keys", whole.and_then(|list| list.min_keys).map(|count| count.to_string()).as_deref());
            let key = whole.and_then(|list| list.signing_key_secret_name.as_deref());
            arguments.add_secret("sign-with", key, SIGNING_KEY_FILE, "");
            let headers = secret.filter(|secret| has_url || with_headers.contains(*secret));
            arguments.add_secret("http-header-file", headers, HEADERS_FILE, &prefix);
        }
        arguments.words.extend(list.args.iter().map(|argument| escape(argument)));
        arguments
    }

    fn add_allowlists(&mut self, list: &ListEntry) {
        for (number, allowlist) in (1..).zip(&list.allowlists) {
            self.add("allow", Some(&allowlist.url));
            self.add("column", allowlist.column.as_deref());
            let prefix = format!("allowlist-{number}-");
            self.add_secret("http-header-file", allowlist.secret_name.as_deref(), HEADERS_FILE, &prefix);
        }
        if !list.allow.is_empty() {
            let field = json!({ "fieldPath": format!("metadata.annotations['{}']", labels::ALLOW) });
            let source = json!({ "downwardAPI": { "items": [{ "path": ALLOW_FILE, "fieldRef": field }] } });
            self.add_file("allow", ALLOW_FILE, source);
        }
    }

    fn add(&mut self, flag: &str, value: Option<&str>) {
        self.words.extend(value.map(|value| escape(&format!("--{flag}={value}"))));
    }

    /// Mounts an entry of a Secret under its name with `prefix`.
    fn add_secret(&mut self, flag: &str, secret: Option<&str>, entry: &str, prefix: &str) {
        let Some(secret) = secret else { return };
        let path = format!("{prefix}{entry}");
        let source = json!({ "secret": { "name": secret, "items": [{ "key": entry, "path": path }] } });
        self.add_file(flag, &path, source);
    }

    fn add_file(&mut self, flag: &str, path: &str, source: Value) {
        self.add(flag, Some(&format!("{FILES_DIRECTORY}/{path}")));
        self.files.push(source);
    }
}

/// Kubernetes replaces `$(NAME)` with a variable's value, and `$$` with `$`.
fn escape(argument: &str) -> String {
    argument.replace('$', "$$")
}
