//! The operator's chart grants exactly the permissions that docs/reference/operator.md lists.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_tests::kubernetes::permissions::{Place, table};

use crate::chart::{OPERATOR, of_kind, only};

/// Stands for the namespace in a cluster-wide grant.
const EVERYWHERE: &str = "*";

/// A namespace, a group, a resource and a verb.
type Grant = (String, String, String, String);

fn texts(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(|text| text.as_str().map(str::to_owned)).collect()
}

fn grants(place: &str, groups: &[String], resources: &[String], verbs: &[String]) -> BTreeSet<Grant> {
    let mut all = BTreeSet::new();
    for (group, resource) in groups.iter().flat_map(|group| resources.iter().map(move |resource| (group, resource))) {
        all.extend(verbs.iter().map(|verb| (place.to_owned(), group.clone(), resource.clone(), verb.clone())));
    }
    all
}

/// The built-in roles that this role is aggregated into, such as `admin`.
fn aggregated(role: &Value) -> Vec<String> {
    let labels = role["metadata"]["labels"].as_object();
    let names = labels.into_iter().flat_map(|labels| labels.keys());
    names.filter_map(|name| name.strip_prefix("rbac.authorization.k8s.io/aggregate-to-")).map(str::to_owned).collect()
}

/// The permissions of the operator's service account, from its bindings. Any other subject is an error.
fn granted(objects: &[Value]) -> Result<BTreeSet<Grant>> {
    let account = &only(objects, "Deployment")?["spec"]["template"]["spec"]["serviceAccountName"];
    ensure!(&only(objects, "ServiceAccount")?["metadata"]["name"] == account, "the pods use another account");
    let mut all = BTreeSet::new();
    let mut bound = 0;
    for binding in [of_kind(objects, "RoleBinding"), of_kind(objects, "ClusterRoleBinding")].concat() {
        let subjects = binding["subjects"].as_array().context("a binding has no subjects")?;
        let is_account = |subject: &Value| {
            subject["kind"] == "ServiceAccount"
                && &subject["name"] == account
                && subject["namespace"] == OPERATOR.namespace
        };
        ensure!(subjects.len() == 1 && is_account(&subjects[0]), "another subject is granted something: {binding:#}");
        let (kind, name) = (&binding["roleRef"]["kind"], &binding["roleRef"]["name"]);
        let namespace = &binding["metadata"]["namespace"];
        let is_role = |role: &&Value| {
            &role["kind"] == kind && &role["metadata"]["name"] == name && &role["metadata"]["namespace"] == namespace
        };
        let role = objects.iter().find(is_role).with_context(|| format!("there is no {kind} {name}"))?;
        bound += 1;
        for rule in role["rules"].as_array().context("a role has no rules")? {
            let [groups, resources, verbs] = ["apiGroups", "resources", "verbs"].map(|key| texts(&rule[key]));
            // With a token for another account, the operator would get that account's permissions.
            let is_limited = resources == ["serviceaccounts/token"] && rule["resourceNames"] == json!([account]);
            let parts = if is_limited { 4 } else { 3 };
            ensure!(rule.as_object().is_some_and(|rule| rule.len() == parts), "a rule has unexpected fields: {rule}");
            all.extend(grants(namespace.as_str().unwrap_or(EVERYWHERE), &groups, &resources, &verbs));
        }
    }
    let mut roles = [of_kind(objects, "Role"), of_kind(objects, "ClusterRole")].concat();
    roles.retain(|role| aggregated(role).is_empty());
    ensure!(roles.len() == bound, "{} roles, {bound} of them bound", roles.len());
    Ok(all)
}

/// The documented permissions of an operator that watches these places.
fn needed(watched: &[&str]) -> Result<BTreeSet<Grant>> {
    let mut all = BTreeSet::new();
    for row in table()? {
        let places = match row.place {
            Place::Watched => watched,
            Place::Lease | Place::Account => &[OPERATOR.namespace],
            Place::Everywhere => &[EVERYWHERE],
        };
        for place in places {
            all.extend(grants(place, std::slice::from_ref(&row.group), &row.resources, &row.verbs));
        }
    }
    Ok(all)
}

#[test]
fn the_chart_grants_what_the_operator_needs_where_it_watches() -> Result<()> {
    let listed = ["--set", "watch.scope=Listed", "--set", "watch.namespaces={team-a,team-b}"];
    let cases: [(&[&str], &[&str]); 3] = [
        (&[], &[EVERYWHERE]),
        (&["--set", "watch.scope=Own"], &[OPERATOR.namespace]),
        (&listed, &["team-a", "team-b"]),
    ];
    for (flags, watched) in cases {
        let (granted, needed) = (granted(&OPERATOR.objects(flags)?)?, needed(watched)?);
        let [missing, superfluous] = [needed.difference(&granted), granted.difference(&needed)]
            .map(|difference| difference.cloned().collect::<Vec<_>>());
        ensure!(
            missing.is_empty() && superfluous.is_empty(),
            "{flags:?}: missing {missing:?}, too much {superfluous:?}"
        );
        ensure!(granted.len() > 30, "the table was not read");
    }
    Ok(())
}

#[test]
fn the_operator_watches_the_namespaces_in_which_it_has_permissions() -> Result<()> {
    let arguments = |flags: &[&str]| -> Result<Vec<String>> {
        let objects = OPERATOR.objects(flags)?;
        let arguments = texts(&only(&objects, "Deployment")?["spec"]["template"]["spec"]["containers"][0]["args"]);
        Ok(arguments.into_iter().filter(|argument| argument.starts_with("--namespace")).collect())
    };
    ensure!(arguments(&[])?.is_empty(), "the default scope names a namespace");
    ensure!(arguments(&["--set", "watch.scope=Own"])? == ["--namespace=silhouette-system"], "Own names another");
    let listed = arguments(&["--set", "watch.scope=Listed", "--set", "watch.namespaces={team-a,team-b}"])?;
    ensure!(listed == ["--namespace=team-a", "--namespace=team-b"], "{listed:?}");
    Ok(())
}

#[test]
fn administrators_and_editors_of_a_namespace_manage_clusters_and_viewers_see_them() -> Result<()> {
    let objects = OPERATOR.objects(&[])?;
    let verbs = |name: &str| -> BTreeSet<String> {
        let parts =
            of_kind(&objects, "ClusterRole").into_iter().filter(|role| aggregated(role).iter().any(|of| of == name));
        let rules = parts.flat_map(|role| role["rules"].as_array().cloned().unwrap_or_default());
        rules
            .filter(|rule| texts(&rule["resources"]).contains(&"silhouetteclusters".to_owned()))
            .flat_map(|rule| texts(&rule["verbs"]))
            .collect()
    };
    // `edit` and `admin` include `view`.
    for (role, verb) in [("admin", "create"), ("admin", "delete"), ("edit", "patch"), ("view", "get"), ("view", "list")]
    {
        ensure!(verbs(role).contains(verb), "{role} may not {verb} a cluster");
    }
    ensure!(verbs("view").is_disjoint(&verbs("edit")), "viewers may change clusters");
    Ok(())
}

#[test]
fn an_administrator_of_a_namespace_gets_what_the_built_in_role_lacks_to_install_an_operator() -> Result<()> {
    let objects = OPERATOR.objects(&[])?;
    let roles = of_kind(&objects, "ClusterRole").into_iter().filter(|role| !aggregated(role).is_empty());
    let mut added = BTreeSet::new();
    for rule in roles.flat_map(|role| role["rules"].as_array().into_iter().flatten()) {
        let [groups, resources, verbs] = ["apiGroups", "resources", "verbs"].map(|key| texts(&rule[key]));
        added.extend(grants(OPERATOR.namespace, &groups, &resources, &verbs));
    }
    let mut missing = &needed(&[OPERATOR.namespace])? - &added;
    // The role `admin` of Kubernetes 1.33 has nothing in these groups.
    missing.retain(|(_, group, ..)| ["silhouette.dev", "events.k8s.io"].contains(&group.as_str()));
    ensure!(missing.is_empty(), "a tenant cannot grant {missing:?}");
    Ok(())
}

#[test]
fn without_roles_nothing_is_granted() -> Result<()> {
    let objects = OPERATOR.objects(&["--set", "rbac.create=false"])?;
    ensure!(granted(&objects)?.is_empty(), "something is granted");
    Ok(())
}
