//! Writes the reference of all keys as Markdown: `docs/reference/configuration.md`.

use std::fmt::{self, Write as _};

use super::{
    Arguments,
    keys::{Key, Keys},
    yaml,
};

const INTRODUCTION: &str = "\
# Configuration

<!-- Generated from the types in server/src/config by `make docs`; do not edit. -->

This page lists every setting of `silhouette-server`, for nodes and mirrors.

A node reads its configuration once, when it starts; a change takes effect at the next start. Later sources override
earlier ones:

1. the defaults;
2. the YAML file that `--config FILE` names;
3. environment variables, with **two** underscores after `SILHOUETTE` and after each section;
4. command-line flags, for the keys that have one.

`silhouette-server --print-config` with the same file, variables and flags prints the resulting configuration, with the
source of each value, and checks whether a node would start with it. The output is itself a valid configuration file.

The node rejects unknown keys and variables, and suggests the nearest known one. It also rejects invalid values and
combinations. It reports all errors at once, each with its source (file, line and column; variable; or flag), and exits
with code 2 before it changes anything.

- A duration needs a unit: `100ms`, `5s`, `1h 30m`.
- To use the default of an optional key, leave it out or set it to `null`. A section may be empty.
- An empty variable counts as not set. To reset an optional number to its default, set its variable to `null`.
- Variables with a single underscore, such as the `SILHOUETTE_SERVICE_HOST` that Kubernetes sets in pods, are ignored.
- `RUST_LOG` also sets `log.level`, but `SILHOUETTE__LOG__LEVEL` takes precedence.
- Available only as flags: `--config`, `--dev` (a single-node cluster on loopback that bootstraps itself),
  `--print-config` and `--print-config-reference` (this page, for the installed version).

No key holds a secret.
";

/// The text of `docs/reference/configuration.md`.
pub fn reference() -> String {
    let mut page = String::new();
    // Writing to a string cannot fail.
    write_page(&mut page).ok();
    page
}

fn write_page(page: &mut String) -> fmt::Result {
    let keys = Keys::new();
    page.push_str(INTRODUCTION);
    write_section(page, &keys, "", "Top-level keys", "")?;
    for section in keys.sections() {
        write_section(page, &keys, &section.path, &format!("`{}`", section.path), &section.description)?;
    }
    Ok(())
}

fn write_section(page: &mut String, keys: &Keys, path: &str, title: &str, description: &str) -> fmt::Result {
    writeln!(page, "\n## {title}")?;
    if !description.is_empty() {
        writeln!(page, "\n{description}")?;
    }
    for key in keys.all().iter().filter(|key| key.section() == path) {
        write_key(page, key)?;
    }
    Ok(())
}

/// Each key has a heading, so that links and the manual's search can lead to it.
fn write_key(page: &mut String, key: &Key) -> fmt::Result {
    writeln!(page, "\n### `{}`\n\n{}\n", key.path, key.description)?;
    writeln!(page, "- Type: {}", type_name(key))?;
    // The description of an optional key says what happens without it.
    if !key.default.is_null() {
        writeln!(page, "- Default: `{}`", yaml::write(&key.default))?;
    }
    writeln!(page, "- Variable: `{}`", key.variable())?;
    let flags = Arguments::default().flags();
    if let Some(flag) = flags.iter().find(|flag| flag.path == key.path) {
        writeln!(page, "- Flag: `{}`", flag.name)?;
    }
    Ok(())
}

fn type_name(key: &Key) -> String {
    let optional = if key.optional { ", optional" } else { "" };
    format!("{}{optional}", key.kind.name())
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn the_generated_page_of_keys_is_up_to_date() {
        silhouette_pages::check("docs/reference/configuration.md", &reference());
    }

    #[test]
    fn every_key_and_flag_is_on_the_page() {
        let page = reference();
        for key in Keys::new().all() {
            assert!(page.contains(&format!("`{}`", key.variable())), "{} is missing", key.path);
        }
        for flag in Arguments::default().flags() {
            assert!(page.contains(&format!("- Flag: `{}`", flag.name)), "{} is missing", flag.name);
        }
    }
}
