//! Static checks of all pages.

use std::{collections::BTreeSet, fs, path::PathBuf};

use super::{
    expectation::ANYTHING,
    links::{Link, anchors, links},
    page::{Page, root},
};

/// Scripts that begin with these need a Kubernetes cluster. tests/charts and tests/kind cover what they do.
const KUBERNETES_TOOLS: [&str; 2] = ["kubectl ", "helm "];

/// The other scripts that are not run: the page, the beginning of one of their lines, and the reason.
const NOT_RUN: &[(&str, &str, &str)] = &[
    ("README.md", "make demo", "it takes minutes, and `make test` is what runs this test"),
    (
        "docs/operating/kubernetes.md",
        "kind create cluster",
        "it needs a registry; tests/kind applies the same manifests",
    ),
    ("docs/operating/kubernetes-changes.md", "secrets=$(kubectl get", "it needs Kubernetes; tests/kind runs it"),
    ("docs/operating/kubernetes.md", "PARTS=$(mktemp", "it needs Kubernetes; tests/kind runs it"),
    (
        "docs/internals/development.md",
        "make image",
        "it needs the reader's registry; make test-image runs the same scripts",
    ),
    ("docs/operating/upgrading.md", "git worktree", "it takes half an hour, and `make bench` builds the same"),
    ("docs/guides/own-computation.md", "make programs", "it takes minutes, and `make python` builds the same"),
    (
        "docs/guides/own-computation.md",
        "worker()",
        "it needs the Python package; python/tests/test_shortest_paths.py runs it",
    ),
    (
        "docs/guides/own-computation.md",
        "docker build",
        "it needs a registry; make test-kind builds it with other bases",
    ),
    (
        "docs/reference/api.md",
        "cd deploy/examples/go",
        "it needs the network for Go's modules; make ci-extras PARTS=go runs the same",
    ),
    (
        "docs/guides/checking-lists.md",
        "npm install",
        "it needs Node.js; make ci-extras PARTS=browser installs the package",
    ),
];

/// `make ci-extras PARTS=hosting` runs the scripts of this page, which need a machine with systemd.
const HOSTING_PAGE: &str = "docs/guides/hosting.md";

/// The addresses below docs/ that the alerts, messages, help and charts of the last release name.
const RELEASED_ADDRESSES: &str = include_str!("released-addresses.txt");

#[test]
fn every_link_has_a_target() {
    let mut pages = Page::all().expect("the pages can be read");
    let readmes = ["bench", "graph/examples", "kind", "python"].map(|folder| format!("{folder}/README.md"));
    let others = ["CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"].map(str::to_owned).into_iter().chain(readmes);
    let of_charts = ["cluster", "operator"].map(|chart| format!("charts/silhouette-{chart}/README.md"));
    pages.extend(others.chain(of_charts).map(|name| Page::read(root().join(name)).expect("it can be read")));
    let broken: Vec<String> = pages.iter().flat_map(broken_links).collect();
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

/// The broken links of a page.
fn broken_links(page: &Page) -> Vec<String> {
    let folder = page.path.parent().expect("a page is in a folder");
    let wrong = |link: Link| {
        let place = format!("{}, line {}: {}", page.name, link.line, link.path);
        let target = if link.path.is_empty() { page.path.clone() } else { folder.join(&link.path) };
        if !target.exists() {
            return Some(format!("{place} does not exist"));
        }
        let anchor = link.anchor?;
        let found = fs::read_to_string(&target).is_ok_and(|text| anchors(&text).contains(&anchor));
        (!found).then(|| format!("{place} has no heading #{anchor}"))
    };
    links(&page.text).into_iter().filter_map(wrong).collect()
}

#[test]
fn the_index_or_a_page_of_its_last_row_lists_every_page() {
    let index = Page::named("docs/README.md").expect("the index can be read");
    let last_row = index.text.lines().rfind(|line| line.starts_with('|')).expect("the index has a table");
    let entrances = links(last_row).into_iter().map(|link| Page::named(&format!("docs/{}", link.path)));
    let mut listed = linked_files(&index);
    listed.extend(entrances.flat_map(|entrance| linked_files(&entrance.expect("it can be read"))));
    for page in Page::all().expect("the pages can be read") {
        let is_exempt = page.name.ends_with("README.md");
        let path = page.path.canonicalize().expect("the page exists");
        assert!(is_exempt || listed.contains(&path), "the index has no link to {}", page.name);
    }
}

/// The files that a page links to as a whole, without an anchor.
fn linked_files(page: &Page) -> Vec<PathBuf> {
    let whole = links(&page.text).into_iter().filter(|link| link.anchor.is_none());
    whole.filter_map(|link| page.path.with_file_name(link.path).canonicalize().ok()).collect()
}

#[test]
fn every_address_that_a_release_names_still_exists() {
    let text = RELEASED_ADDRESSES.lines().map(|address| format!("[link]({address})\n")).collect::<Vec<_>>().concat();
    let broken =
        broken_links(&Page { path: root().join("docs/README.md"), name: "released-addresses.txt".into(), text });
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn no_page_shows_a_wildcard_in_place_of_output() {
    for page in Page::all().expect("the pages can be read") {
        for block in page.blocks().expect("the page is well-formed").iter().filter(|block| block.is_session()) {
            let has_wildcard = block.lines.iter().any(|line| line.contains(ANYTHING));
            assert!(!has_wildcard, "{}, line {}: show real output, and mark what varies", page.name, block.line);
        }
    }
}

#[test]
fn every_script_that_is_not_run_is_listed_with_the_reason() {
    let mut listed: Vec<_> = NOT_RUN.to_vec();
    for page in Page::all().expect("the pages can be read").iter().filter(|page| page.name != HOSTING_PAGE) {
        for block in page.blocks().expect("the page is well-formed").iter().filter(|block| block.is_script()) {
            if block.lines.first().is_some_and(|line| KUBERNETES_TOOLS.iter().any(|tool| line.starts_with(tool))) {
                continue;
            }
            let at = listed.iter().position(|(name, line, _)| {
                *name == page.name && block.lines.iter().any(|other| other.starts_with(line))
            });
            let place = format!("{}, line {}", page.name, block.line);
            assert!(at.is_some(), "{place}: make it a `console` block, so that it runs, or list it here with a reason");
            listed.swap_remove(at.unwrap_or_default());
        }
    }
    assert!(listed.is_empty(), "these are listed and not there: {listed:?}");
}

/// Names within a text: of calls, metrics and the like.
fn words(text: &str) -> impl Iterator<Item = &str> {
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || ['.', '/', '_'].contains(&c);
    text.split(move |c| !is_in_name(c)).map(|word| word.trim_matches(['.', '/']))
}

#[test]
fn every_metric_that_a_page_names_is_in_the_catalogue() {
    let pages = Page::all().expect("the pages can be read");
    let names =
        ["reference/metrics", "reference/operator-metrics", "guides/agent"].map(|name| format!("docs/{name}.md"));
    let catalogues = pages.iter().filter(|page| names.contains(&page.name));
    let known: BTreeSet<&str> = catalogues.flat_map(|page| words(&page.text)).collect();
    assert!(!known.is_empty(), "there are catalogues");
    let families = ["silhouette_", "grpc_server_", "process_"];
    // Not metrics: module names in log filters and in Python, and the common prefix in patterns.
    let others = ["silhouette_server", "silhouette_client", "silhouette_graph", "silhouette_operator", "silhouette_"];
    let is_module = |word: &str| word.split('.').next().is_some_and(|first| others.contains(&first));
    for page in &pages {
        for word in words(&page.text) {
            let is_metric = families.iter().any(|family| word.starts_with(family)) && !is_module(word);
            // Queries name the series of a histogram.
            let histogram = ["_bucket", "_sum", "_count"].iter().find_map(|series| word.strip_suffix(series));
            let is_known = known.contains(word) || histogram.is_some_and(|name| known.contains(name));
            assert!(!is_metric || is_known, "{} names {word}, which no program exports", page.name);
        }
    }
}

#[test]
fn every_call_of_the_interface_is_in_a_session() {
    let mut shown = BTreeSet::new();
    for page in Page::sessions().expect("the sessions can be read") {
        for block in page.blocks().expect("the session is well-formed").iter().filter(|block| block.is_session()) {
            for command in block.commands().expect("it is a session") {
                shown.extend(words(&command.text).map(str::to_owned));
            }
        }
    }
    let services = [
        ("Rounds", "rounds"),
        ("Runs", "runs"),
        ("Retrieval", "retrieval"),
        ("Mirroring", "retrieval"),
        ("Cluster", "cluster"),
    ];
    for (service, file) in services {
        let file = root().join(format!("proto/silhouette/v1/{file}.proto"));
        let text = fs::read_to_string(&file).expect("the interface can be read");
        let declaration = text.split("\nservice ").find(|rest| rest.starts_with(service)).expect("it is declared");
        let calls = declaration.lines().filter_map(|line| line.trim().strip_prefix("rpc ")?.split('(').next());
        for call in calls {
            let name = format!("silhouette.v1.{service}/{call}");
            assert!(shown.contains(&name), "no session has a grpcurl of {name}");
        }
    }
}

/// The page shows the program as it is, and `tests/documentation` runs it.
#[test]
fn the_worked_example_is_the_program() {
    let page = fs::read_to_string(root().join("docs/guides/rust.md")).expect("docs/guides/rust.md can be read");
    for name in ["levels.rs", "meeting.rs"] {
        let example = fs::read_to_string(root().join("client/examples").join(name)).expect("the example can be read");
        assert!(
            page.contains(&format!("```rust\n{example}```")),
            "docs/guides/rust.md shows another program than {name}"
        );
    }
}
