//! A caller of the API server.

use std::path::Path;

use anyhow::{Context as _, Result};
use kube::{
    Client, Config,
    config::{KubeConfigOptions, Kubeconfig},
};
use serde_json::{Value, json};

use super::certificates::{Certificate, write};

/// Credentials and the API server's address.
#[derive(Debug, Clone)]
pub struct Identity {
    server: String,
    authority: String,
    credentials: Credentials,
}

/// How a caller authenticates.
#[derive(Debug, Clone)]
pub(super) enum Credentials {
    Certificate(Certificate),
    /// A service account's token.
    Token(String),
}

impl Identity {
    pub(super) fn new(server: String, authority: String, credentials: Credentials) -> Self {
        Self { server, authority, credentials }
    }

    /// A client. It belongs to the calling test's runtime, and ends with it.
    pub async fn client(&self) -> Result<Client> {
        let kubeconfig: Kubeconfig = serde_json::from_value(self.kubeconfig("default"))?;
        let mut config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
        // As in the operator: otherwise the library retries for minutes when the budget refuses an eviction.
        config.default_retry = false;
        Client::try_from(config).context("cannot create a client for the API server")
    }

    /// Writes a kubeconfig file, for other programs.
    pub fn write_kubeconfig(&self, path: &Path, namespace: &str) -> Result<()> {
        // JSON is YAML, too.
        write(path, &serde_json::to_string_pretty(&self.kubeconfig(namespace))?)
    }

    fn kubeconfig(&self, namespace: &str) -> Value {
        let base64 = |pem: &str| base64::Engine::encode(&base64::engine::general_purpose::STANDARD, pem);
        let cluster = json!({"server": self.server, "certificate-authority-data": base64(&self.authority)});
        let user = match &self.credentials {
            Credentials::Certificate(Certificate { certificate, key, .. }) => {
                json!({ "client-certificate-data": base64(certificate), "client-key-data": base64(key) })
            }
            Credentials::Token(token) => json!({ "token": token }),
        };
        let context = json!({"cluster": "tests", "user": "tests", "namespace": namespace});
        json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "tests", "cluster": cluster}],
            "users": [{"name": "tests", "user": user}],
            "contexts": [{"name": "tests", "context": context}],
            "current-context": "tests",
        })
    }
}
