//! Reads environment variables: `SILHOUETTE__SECTION__KEY`, and a few shorter names such as `RUST_LOG`.

use std::ffi::{OsStr, OsString};

use serde_json::Value;

use super::{
    Origin, Problem,
    keys::{Key, Keys, VARIABLE_PREFIX},
    kind::Kind,
    origin::Assignment,
    yaml,
};

/// The key that a variable without the usual prefix sets. The key's own variable takes precedence.
fn aliased_key(variable: &str) -> Option<&'static str> {
    match variable {
        // The usual variable for the log filter of Rust programs.
        "RUST_LOG" => Some("log.level"),
        // The operator sets these two, and other names would restart its mirrors.
        "SILHOUETTE_PUBLIC_SERIES" => Some("mirror.public_series"),
        "SILHOUETTE_PUBLIC_DOWNLOADS" => Some("retrieval.public_downloads"),
        _ => None,
    }
}

/// Returns the values that the variables set; errors are added to `problems`. An empty variable counts as not set,
/// since scripts and charts cannot always leave one out.
pub(super) fn read(
    variables: impl IntoIterator<Item = (OsString, OsString)>,
    keys: &Keys,
    problems: &mut Vec<Problem>,
) -> Vec<Assignment> {
    let mut variables: Vec<_> = variables
        .into_iter()
        .map(|(name, value)| (name.to_string_lossy().into_owned(), value))
        .filter(|(name, _)| aliased_key(name).is_some() || name.starts_with(VARIABLE_PREFIX))
        .collect();
    // An alias sorts before its key's own variable, which then overrides it. Sorting also makes the order of errors stable.
    variables.sort();
    variables
        .into_iter()
        .filter_map(|(name, value)| {
            variable(name, &value, keys).unwrap_or_else(|problem| {
                problems.push(problem);
                None
            })
        })
        .collect()
}

fn variable(name: String, value: &OsStr, keys: &Keys) -> Result<Option<Assignment>, Problem> {
    let known = match aliased_key(&name) {
        Some(path) => keys.find(path),
        None => keys.all().iter().find(|key| key.variable() == name),
    };
    let Some(key) = known else { return Err(unknown(name, keys)) };
    if value.is_empty() {
        return Ok(None);
    }
    let origin = Origin::Variable(name);
    let Some(text) = value.to_str() else {
        return Err(Problem::wrong_value(origin, key, "bytes that are not valid UTF-8".to_owned()));
    };
    let value = match &key.kind {
        // As in a flag, or in JSON.
        Kind::List => Some(
            serde_json::from_str::<Vec<String>>(text)
                .map_or_else(|_| text.split(',').map(str::trim).collect(), Value::from),
        ),
        kind if kind.is_text() => Some(Value::from(text)),
        _ => yaml::plain(text),
    };
    let value = value.ok_or_else(|| Problem::wrong_value(origin.clone(), key, text.to_owned()))?;
    Ok(Some(Assignment { path: key.path.clone(), value, origin }))
}

fn unknown(name: String, keys: &Keys) -> Problem {
    let path = name.trim_start_matches(VARIABLE_PREFIX).to_lowercase().replace("__", ".");
    let nearest = keys.nearest_key(&path).map_or_default(Key::variable);
    Problem::UnknownVariable { name, nearest }
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStringExt as _;

    use serde_json::json;

    use super::*;

    fn read(variables: &[(&str, &str)]) -> (Vec<(String, Value, String)>, Vec<String>) {
        let variables = variables.iter().map(|(name, value)| (OsString::from(name), OsString::from(value)));
        let mut problems = Vec::new();
        let assignments = super::read(variables, &Keys::new(), &mut problems);
        let assignments = assignments
            .into_iter()
            .map(|assignment| (assignment.path, assignment.value, assignment.origin.to_string()))
            .collect();
        (assignments, problems.iter().map(Problem::to_string).collect())
    }

    fn value(name: &str, text: &str) -> Value {
        let (assignments, problems) = read(&[(name, text)]);
        assert_eq!(problems, Vec::<String>::new());
        assert_eq!(assignments.len(), 1, "{name}={text}");
        assignments[0].1.clone()
    }

    #[test]
    fn values_have_the_type_of_their_key() {
        assert_eq!(value("SILHOUETTE__RAFT__ELECTION_TICKS", "12"), json!(12));
        assert_eq!(value("SILHOUETTE__INSECURE", "true"), json!(true));
        assert_eq!(value("SILHOUETTE__RAFT__TICK", "100ms"), json!("100ms"));
        assert_eq!(value("SILHOUETTE__CLIENT__ADDR", "[::1]:7601"), json!("[::1]:7601"));
        assert_eq!(value("SILHOUETTE__LOG__FORMAT", "json"), json!("json"));
        assert_eq!(value("SILHOUETTE__MEMORY__BUDGET_BYTES", "1000"), json!(1000));
        assert_eq!(value("SILHOUETTE__MEMORY__BUDGET_BYTES", "null"), Value::Null);
        // A text value stays text, whatever it looks like.
        for text in ["12", "true", "null", "a: b", "# a", " "] {
            assert_eq!(value("SILHOUETTE__NAME", text), json!(text));
        }
    }

    #[test]
    fn an_empty_variable_is_not_set() {
        assert_eq!(
            read(&[("SILHOUETTE__NAME", ""), ("SILHOUETTE__RAFT__TICK", ""), ("RUST_LOG", "")]),
            (vec![], vec![])
        );
    }

    #[test]
    fn variables_of_kubernetes_and_other_programs_are_ignored() {
        let others = [
            ("SILHOUETTE_SERVICE_HOST", "10.0.0.1"),
            ("SILHOUETTE_SERVICE_PORT", "7601"),
            ("SILHOUETTE_PORT_7601_TCP_ADDR", "10.0.0.1"),
            ("SILHOUETTE_PORT", "tcp://10.0.0.1:7601"),
            ("SILHOUETTECTL_ENDPOINTS", "a:1"),
            ("SILHOUETTE", "x"),
            ("silhouette__raft__tik", "1s"),
        ];
        assert_eq!(read(&others), (vec![], vec![]));
    }

    #[test]
    fn an_unknown_variable_is_named_with_the_nearest_one() {
        let (assignments, problems) = read(&[
            ("SILHOUETTE__RAFT__TIK", "1s"),
            ("SILHOUETTE__raft__tick", "1s"),
            ("SILHOUETTE__DATA_DIR", ""),
            ("SILHOUETTE__RAFT", "{}"),
            ("SILHOUETTE__", "x"),
        ]);
        assert_eq!(assignments, vec![]);
        assert_eq!(problems.len(), 5, "{problems:?}");
        let meant = |name: &str| problems.iter().find(|problem| problem.starts_with(&format!("{name}: ")));
        assert_eq!(
            meant("SILHOUETTE__RAFT__TIK").map(String::as_str),
            Some("SILHOUETTE__RAFT__TIK: there is no such key; did you mean SILHOUETTE__RAFT__TICK?")
        );
        assert!(meant("SILHOUETTE__raft__tick").is_some_and(|problem| problem.ends_with("SILHOUETTE__RAFT__TICK?")));
        assert!(meant("SILHOUETTE__DATA_DIR").is_some_and(|it| it.ends_with("SILHOUETTE__STORAGE__DATA_DIR?")));
    }

    #[test]
    fn bytes_that_are_not_text_are_refused_and_not_fatal() {
        let bytes = OsString::from_vec(vec![0xff]);
        let mut strange = OsString::from("SILHOUETTE__");
        strange.push(&bytes);
        let mut problems = Vec::new();
        let variables = [("SILHOUETTE__NAME".into(), bytes.clone()), (strange, "x".into()), ("OTHER".into(), bytes)];
        assert!(super::read(variables, &Keys::new(), &mut problems).is_empty());
        assert_eq!(problems.len(), 2, "{problems:?}");
    }

    #[test]
    fn the_projects_variable_overrides_rust_log() {
        let (assignments, problems) = read(&[("SILHOUETTE__LOG__LEVEL", "debug"), ("RUST_LOG", "warn")]);
        assert_eq!(problems, Vec::<String>::new());
        let expected = [("warn", "RUST_LOG"), ("debug", "SILHOUETTE__LOG__LEVEL")];
        assert_eq!(
            assignments,
            expected.map(|(level, origin)| ("log.level".to_owned(), json!(level), origin.to_owned()))
        );
    }
}
