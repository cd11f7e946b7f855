//! Renders `access.yaml`, which says who may call the nodes.

use serde_json::{Value, json};
use silhouette_tls::{ClusterName, Policy, Role};

use super::Error;
use crate::api::AccessRule;

/// The rules of a cluster in a namespace, for tokens that these keys verify. `operator` is the operator's own account.
pub(super) fn render(
    cluster: &ClusterName,
    namespace: &str,
    accepts_plaintext: bool,
    keys: &Value,
    operator: &str,
    access: &[AccessRule],
) -> Result<String, Error> {
    let operator = json!({ "serviceAccount": operator, "role": Role::Operator });
    let grants: Vec<_> = [operator].into_iter().chain(access.iter().map(|rule| grant(rule, namespace))).collect();
    let file = json!({
        "cluster": cluster,
        "plaintext": if accepts_plaintext { "accepted" } else { "refused" },
        "keys": { "kubernetes": keys },
        "grants": grants,
        "revoked": [],
    });
    let text = serde_yaml::to_string(&file).map_err(|error| Error::Invalid(error.to_string()))?;
    match Policy::read(text.as_bytes()) {
        Ok(_) => Ok(text),
        Err(problem) => {
            Err(Error::Invalid(format!("nodes could not use the rules of spec.access: access.yaml {problem}")))
        }
    }
}

fn grant(rule: &AccessRule, namespace: &str) -> Value {
    let namespace = rule.service_account.namespace.as_deref().unwrap_or(namespace);
    let mut grant = json!({
        "serviceAccount": format!("{namespace}/{}", rule.service_account.name),
        "role": rule.role.role(),
    });
    if let Some(worker) = &rule.worker {
        grant["worker"] = json!(worker);
    }
    if !rule.rounds.is_empty() {
        grant["rounds"] = json!(rule.rounds);
    }
    grant
}

#[cfg(test)]
mod tests {
    use silhouette_tls::{Rights, Subject, TokenKey, VerifiedToken};

    use super::*;

    fn rendered(access: &Value) -> (String, Policy) {
        let cluster = "graphs.demo".parse().expect("a name");
        let key = TokenKey::read("key", &TokenKey::create().expect("a key")).expect("it reads back");
        let keys = serde_json::from_str(&key.public().expect("public")).expect("a key set");
        let access: Vec<AccessRule> = serde_json::from_value(access.clone()).expect("rules");
        let text = render(&cluster, "graphs", false, &keys, "system/operator", &access).expect("nodes can use it");
        let policy = Policy::read(text.as_bytes()).expect("it is valid");
        (text, policy)
    }

    fn rights(policy: &Policy, account: &str, pod: Option<&str>) -> Option<Rights> {
        let subject = Subject::ServiceAccount { account: account.to_owned(), pod: pod.map(str::to_owned) };
        let now = std::time::SystemTime::now();
        let token = VerifiedToken { id: None, valid_from: now, expires: now, subject, memory: None };
        policy.rights_of_token(token).ok()
    }

    #[test]
    fn accounts_have_the_rights_of_the_spec_and_no_others() {
        let (text, policy) = rendered(&json!([
            { "serviceAccount": { "name": "worker" }, "role": "Worker", "worker": "w{completion}", "rounds": ["levels-*"] },
            { "serviceAccount": { "name": "reader", "namespace": "others" }, "role": "Reader" },
        ]));
        assert!(!policy.accepts_plaintext() && text.ends_with("revoked: []\n"), "{text}");
        assert_eq!(rights(&policy, "system/operator", None), Some(Rights::of(Role::Operator)));
        let worker = rights(&policy, "graphs/worker", Some("publish-3-x7k2p")).expect("it may publish");
        assert_eq!((worker.role, worker.worker.as_deref()), (Role::Worker, Some("w3")));
        assert!(worker.cover_round("levels-1") && !worker.cover_round("others-1"));
        assert_eq!(rights(&policy, "others/reader", None), Some(Rights::of(Role::Reader)));
        assert_eq!(rights(&policy, "graphs/reader", None), None, "it is in another namespace");
    }
}
