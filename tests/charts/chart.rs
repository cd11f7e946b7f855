//! Runs Helm and kubectl, and reads the objects that the charts render.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize as _;
use serde_json::Value;
use silhouette_tests::{
    documentation::page::root,
    kubernetes::{Namespace, program},
};

/// The operator's chart, installed as its README describes.
pub(crate) const OPERATOR: Chart =
    Chart { name: "silhouette-operator", release: "silhouette-operator", namespace: "silhouette-system" };

pub(crate) const CLUSTER: Chart = Chart { name: "silhouette-cluster", release: "demo", namespace: "graphs" };

/// The cluster's chart renders nothing until a TLS mode is chosen.
pub(crate) const NO_TLS: [&str; 2] = ["--set", "tls.mode=Disabled"];

/// A chart of this repository.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Chart {
    pub(crate) name: &'static str,
    /// The name of its release.
    pub(crate) release: &'static str,
    /// The release's namespace.
    pub(crate) namespace: &'static str,
}

/// How a program ended, and what it printed.
#[derive(Debug, Clone)]
pub(crate) struct Output {
    pub(crate) success: bool,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Chart {
    pub(crate) fn path(&self) -> PathBuf {
        root().join("charts").join(self.name)
    }

    /// The file with all values.
    pub(crate) fn full_values(&self) -> String {
        self.path().join("ci/full-values.yaml").display().to_string()
    }

    /// The file with a public list, and all that leads to its mirrors.
    pub(crate) fn public_list_values(&self) -> String {
        self.path().join("ci/public-list-values.yaml").display().to_string()
    }

    /// The output of `helm template` with these flags.
    pub(crate) fn template(&self, namespace: &str, flags: &[&str]) -> Result<Output> {
        let path = self.path().display().to_string();
        helm(&[&["template", self.release, &path, "--namespace", namespace], flags].concat())
    }

    /// What `helm template` renders in the chart's own namespace.
    pub(crate) fn rendered(&self, flags: &[&str]) -> Result<String> {
        self.rendered_in(self.namespace, flags)
    }

    /// What `helm template` renders.
    pub(crate) fn rendered_in(&self, namespace: &str, flags: &[&str]) -> Result<String> {
        let output = self.template(namespace, flags)?;
        ensure!(output.success, "helm does not render {} {flags:?}: {}", self.name, output.stderr);
        Ok(output.stdout)
    }

    /// The objects that `helm template` renders.
    pub(crate) fn objects(&self, flags: &[&str]) -> Result<Vec<Value>> {
        objects(&self.rendered(flags)?)
    }

    /// A file of the chart, as YAML.
    pub(crate) fn yaml(&self, file: &str) -> Result<Value> {
        yaml(&self.path().join(file))
    }
}

/// The clusters in `deploy/examples/`.
pub(crate) fn examples() -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(root().join("deploy/examples")).context("cannot list the examples")?;
    let mut files = entries.map(|entry| Ok(entry?.path())).collect::<Result<Vec<_>>>()?;
    files.retain(|path| path.is_file());
    ensure!(!files.is_empty(), "there are no examples");
    Ok(files)
}

/// A file, as YAML.
pub(crate) fn yaml(path: &Path) -> Result<Value> {
    let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    serde_yaml::from_str(&text).with_context(|| format!("{} is not YAML", path.display()))
}

/// The text of each YAML document in Helm's output.
pub(crate) fn documents(rendered: &str) -> impl Iterator<Item = &str> {
    rendered.split_inclusive("---\n")
}

/// The objects of several documents.
pub(crate) fn objects(documents: &str) -> Result<Vec<Value>> {
    let documents = serde_yaml::Deserializer::from_str(documents).map(Option::<Value>::deserialize);
    Ok(documents.collect::<Result<Vec<_>, _>>().context("this is not YAML")?.into_iter().flatten().collect())
}

/// The objects of a kind.
pub(crate) fn of_kind<'a>(objects: &'a [Value], kind: &str) -> Vec<&'a Value> {
    objects.iter().filter(|object| object["kind"] == kind).collect()
}

/// The only object of a kind.
pub(crate) fn only<'a>(objects: &'a [Value], kind: &str) -> Result<&'a Value> {
    let of_kind = of_kind(objects, kind);
    ensure!(of_kind.len() == 1, "there are {} objects of the kind {kind}", of_kind.len());
    Ok(of_kind[0])
}

/// Runs Helm without a Kubernetes.
pub(crate) fn helm(arguments: &[&str]) -> Result<Output> {
    helm_at(Path::new("/dev/null"), arguments)
}

/// Runs Helm against a Kubernetes, ignoring the user's own Helm settings.
pub(crate) fn helm_at(kubeconfig: &Path, arguments: &[&str]) -> Result<Output> {
    let folder = tempfile::tempdir().context("cannot make a folder")?;
    let mut command = Command::new(program("helm")?);
    for variable in ["HELM_CONFIG_HOME", "HELM_CACHE_HOME", "HELM_DATA_HOME"] {
        command.env(variable, folder.path());
    }
    run(command.env("KUBECONFIG", kubeconfig).args(arguments))
}

/// Runs kubectl as an administrator, with this namespace as its default.
pub(crate) fn kubectl(namespace: &Namespace, arguments: &[&str]) -> Result<Output> {
    let folder = tempfile::tempdir().context("cannot make a folder")?;
    let kubeconfig = folder.path().join("kubeconfig");
    namespace.kubernetes().administrator()?.write_kubeconfig(&kubeconfig, namespace.name())?;
    let mut command = Command::new(program("kubectl")?);
    command.env("KUBECONFIG", &kubeconfig).env("KUBECACHEDIR", folder.path());
    run(command.args(arguments).stdin(Stdio::null()))
}

/// Runs a program to its end.
pub(crate) fn run(command: &mut Command) -> Result<Output> {
    let output = command.output().with_context(|| format!("cannot run {}", command.get_program().display()))?;
    Ok(Output {
        success: output.status.success(),
        stdout: String::from_utf8(output.stdout).context("its output is not text")?,
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    })
}
