//! The keys with which an API server signs tokens of service accounts.

use std::{fs, time::SystemTime};

use anyhow::{Context as _, Result};
use jsonwebtoken::{Algorithm, EncodingKey, Header, jwk::Jwk};
use k8s_openapi::api::{
    authentication::v1::{TokenRequest, TokenRequestSpec},
    core::v1::ServiceAccount,
};
use kube::{Api, ResourceExt as _, api::PostParams};
use rcgen::KeyPair;
use serde_json::{Value, json};
use silhouette_tls::TokenKey;

use super::{Credentials, Identity, Kubernetes, write};

impl Kubernetes {
    /// Restarts the API server with a new signing key that it does not list, as some managed ones do every week.
    pub async fn change_signing_key(&self) -> Result<()> {
        write(&self.folder().join("signing.key"), &TokenKey::create()?)?;
        self.services.lock().retain(|service| service.name() != "kube-apiserver");
        self.run("kube-apiserver", &self.api_server_arguments)?;
        self.wait_for_api_server().await
    }

    /// The public part of the signing key, as a JSON Web Key.
    pub async fn signing_key(&self) -> Result<Value> {
        let accounts = Api::<ServiceAccount>::namespaced(self.client().await?, "default");
        let request = TokenRequest { spec: TokenRequestSpec::default(), ..TokenRequest::default() };
        let issued = accounts.create_token_request("default", &PostParams::default(), &request).await?;
        let mut key = Jwk::from_encoding_key(&self.key("signing.key")?, Algorithm::ES256)?;
        key.common.key_id = jsonwebtoken::decode_header(issued.status.context("there is no token")?.token)?.kid;
        Ok(serde_json::to_value(key)?)
    }

    /// The identity of a service account. Its token is signed with the key that the API server lists, since it accepts
    /// no others.
    pub(in crate::kubernetes) fn log_in(&self, account: &ServiceAccount) -> Result<Identity> {
        const LIFETIME_SECONDS: u64 = 4 * 3600;
        let (namespace, name) = (account.namespace().unwrap_or_default(), account.name_any());
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?.as_secs();
        let claims = json!({
            "iss": self.issuer, "aud": [self.issuer], "iat": now, "nbf": now, "exp": now + LIFETIME_SECONDS,
            "sub": format!("system:serviceaccount:{namespace}:{name}"),
            "kubernetes.io": { "namespace": namespace, "serviceaccount": { "name": name, "uid": account.uid() } },
        });
        let token = jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &self.key("service-accounts.key")?)?;
        Ok(Identity::new(self.server.clone(), self.authority.certificate(), Credentials::Token(token)))
    }

    fn key(&self, file: &str) -> Result<EncodingKey> {
        let key = KeyPair::from_pem(&fs::read_to_string(self.folder().join(file))?)?;
        Ok(EncodingKey::from_ec_der(key.serialized_der()))
    }
}
