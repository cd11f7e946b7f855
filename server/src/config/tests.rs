//! Gives each key an invalid value in turn, in the file and in the environment. The node must reject it, name its
//! source and not create anything.

use std::{
    ffi::OsString,
    fs,
    os::unix::ffi::OsStringExt as _,
    path::{Path, PathBuf},
};

use clap::Parser as _;
use serde_json::{Value, json};

use super::{
    Arguments, Effective, Settings,
    keys::{Key, Keys},
    kind::Kind,
};

/// A folder with a configuration file and the path of a data directory that must never be created.
struct Place {
    folder: tempfile::TempDir,
}

impl Place {
    fn new() -> Self {
        Self { folder: tempfile::tempdir().expect("a temporary directory") }
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn file(&self) -> PathBuf {
        self.folder.path().join("node.yaml")
    }

    /// The error of a node with this file and these variables.
    fn refusal(&self, yaml: &str, variables: &[(String, OsString)]) -> String {
        fs::write(self.file(), yaml).expect("the file is written");
        let text = |path: &Path| path.to_str().expect("the path is text").to_owned();
        // Set by the environment, so that a file or variable that sets the same key overrides it or conflicts with it.
        let data = ("SILHOUETTE__STORAGE__DATA_DIR".to_owned(), self.data().into_os_string());
        let mut variables = variables.to_vec();
        if variables.iter().all(|(name, _)| *name != data.0) {
            variables.push(data);
        }
        let variables = variables.into_iter().map(|(name, value)| (name.into(), value));
        let arguments = Arguments::try_parse_from(["silhouette-server", "--config", &text(&self.file())]);
        let effective = Effective::read(&arguments.expect("the flags parse"), variables);
        let error = effective.and_then(|effective| Settings::of(effective, false)).expect_err("something is wrong");
        assert_eq!(error.problems().len(), 1, "{error}");
        assert!(!self.data().exists(), "the data directory was made all the same");
        error.to_string()
    }
}

/// A file that sets one key.
fn yaml(path: &str, value: &Value) -> String {
    match path.split_once('.') {
        Some((section, name)) => format!("# one key\n{section}:\n  {name}: {value}\n"),
        None => format!("# one key\n{path}: {value}\n"),
    }
}

/// Invalid values for a key.
fn wrong_values(key: &Key) -> Vec<Value> {
    let mut values = vec![json!({"of": "another type"}), json!(["of", "another", "type"]), json!(-1), json!(1.5)];
    if key.kind != Kind::Text {
        values.push(json!("wrong"));
        values.push(json!(""));
    }
    if key.kind != Kind::Boolean {
        values.push(json!(true));
    }
    if !key.optional {
        values.push(Value::Null);
    }
    values
}

fn misspelt(path: &str) -> &str {
    &path[..path.len() - 1]
}

#[test]
fn a_wrong_value_in_the_file_is_refused_whatever_the_key() {
    let (place, keys) = (Place::new(), Keys::new());
    for key in keys.all() {
        for value in wrong_values(key) {
            let message = place.refusal(&yaml(&key.path, &value), &[]);
            let line = if key.section().is_empty() { 2 } else { 3 };
            let at = format!("file {}:{line}:", place.file().display());
            assert!(
                message.starts_with(&at) && message.contains(&format!("`{}` must be", key.path)),
                "{value}: {message}"
            );
        }
    }
}

#[test]
fn a_misspelt_key_in_the_file_is_refused_whatever_the_key() {
    let (place, keys) = (Place::new(), Keys::new());
    for key in keys.all() {
        let wrong = misspelt(&key.path);
        let message = place.refusal(&yaml(wrong, &key.default), &[]);
        assert!(message.starts_with(&format!("file {}:", place.file().display())), "{message}");
        let end = format!("there is no key `{wrong}`; did you mean `{}`?", key.path);
        assert!(message.ends_with(&end), "{message}");
    }
}

#[test]
fn a_wrong_value_in_the_environment_is_refused_whatever_the_key() {
    let (place, keys) = (Place::new(), Keys::new());
    for key in keys.all() {
        let mut wrong = vec![OsString::from_vec(vec![b'1', 0xff])];
        if key.kind != Kind::Text {
            wrong.extend(["wrong", "-1", "1.5", " ", "{}", "[1]"].map(OsString::from));
        }
        for value in wrong {
            let message = place.refusal("", &[(key.variable(), value.clone())]);
            let expected = format!("{}: `{}` must be ", key.variable(), key.path);
            assert!(message.starts_with(&expected), "{}: {message}", value.display());
        }
    }
}

#[test]
fn a_misspelt_variable_is_refused_whatever_the_key() {
    let (place, keys) = (Place::new(), Keys::new());
    for key in keys.all() {
        let variable = key.variable();
        let wrong = misspelt(&variable);
        let message = place.refusal("", &[(wrong.to_owned(), "1".into())]);
        assert_eq!(message, format!("{wrong}: there is no such key; did you mean {variable}?"));
    }
}

#[test]
fn every_default_is_taken_from_the_file_and_from_the_environment() {
    let keys = Keys::new();
    for key in keys.all().iter().filter(|key| !key.default.is_null()) {
        let text = key.default.as_str().map_or_else(|| key.default.to_string(), str::to_owned);
        let place = Place::new();
        fs::write(place.file(), yaml(&key.path, &key.default)).expect("the file is written");
        let arguments = Arguments { config: Some(place.file()), ..Arguments::default() };
        let from_file = Effective::read(&arguments, []).expect("its own default is right");
        let variables = [(key.variable().into(), text.into())];
        let from_environment = Effective::read(&Arguments::default(), variables).expect("its own default is right");
        for effective in [from_file, from_environment] {
            assert_eq!(effective.configuration, Effective::default().configuration, "{}", key.path);
            assert_ne!(effective.origins, Effective::default().origins, "{} was not taken", key.path);
        }
    }
}
