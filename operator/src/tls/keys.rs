//! Learns the public keys that verify tokens of service accounts.
//!
//! Most API servers publish them. Some managed ones sign with keys that only their issuer publishes, and change these
//! weekly. The operator notices that from a token of its own, and contacts no issuer otherwise.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    time::{Duration, Instant},
};

use http::Request;
use kube::Client;
use serde_json::{Value, json};
use silhouette_tls::TokenKeys;

use super::{
    Security,
    issuer::{KeysUrl, download},
    message,
};

/// Where the keys come from, besides the API server, and how often.
#[derive(Debug, Clone)]
pub struct KeySource {
    /// `None` means the discovery document of the tokens' issuer, if the API server lacks the key that signs them.
    pub url: Option<KeysUrl>,
    /// A file with the authorities of that server; `None` means those of the system.
    pub authorities: Option<PathBuf>,
    pub interval: Duration,
    /// For a download, including the discovery document.
    pub timeout: Duration,
}

impl Default for KeySource {
    fn default() -> Self {
        Self { url: None, authorities: None, interval: Duration::from_mins(1), timeout: Duration::from_secs(5) }
    }
}

/// The members of a public JSON Web Key that nodes need. Others, such as certificates, would only fill the Secret.
const KEY_MEMBERS: [&str; 9] = ["alg", "crv", "e", "kid", "kty", "n", "use", "x", "y"];

/// Public keys that nodes can use. They are sorted, because servers may list them in any order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct KeySet(BTreeMap<String, Value>);

impl KeySet {
    /// Reads a JSON Web Key Set. Keys that nodes cannot use are left out, since nodes would refuse the whole file.
    pub(super) fn read(set: &Value) -> Self {
        let keys = set["keys"].as_array().into_iter().flatten().filter(|key| key["use"] != "enc");
        let keys = keys.map(|key| -> Value {
            KEY_MEMBERS.into_iter().filter_map(|member| Some((member, key.get(member)?.clone()))).collect()
        });
        let usable = keys.filter(|key| TokenKeys::read(Value::Null, json!({ "keys": [key] })).is_ok());
        Self(usable.map(|key| (format!("{}{key}", key["kid"]), key)).collect())
    }

    pub(super) fn to_json(&self) -> Value {
        json!({ "keys": self.0.values().collect::<Vec<_>>() })
    }

    fn union(&self, other: &Self) -> Self {
        Self(self.0.clone().into_iter().chain(other.0.clone()).collect())
    }

    /// Replaces the keys with those that a server has sent. If it has sent none, the last ones stay.
    fn update(&mut self, server: &str, sent: Result<Value, String>) -> Result<(), String> {
        let sent = Self::read(&sent?);
        if sent.0.is_empty() {
            return Err(format!("{server} lists no key that nodes can use"));
        }
        *self = sent;
        Ok(())
    }

    fn has(&self, id: &str) -> bool {
        self.0.values().any(|key| key["kid"] == id)
    }
}

/// What is known about the keys.
#[derive(Debug, Clone, Default)]
pub(super) struct Keys {
    read_at: Option<Instant>,
    of_api_server: KeySet,
    of_issuer: KeySet,
    /// The issuer's discovery document, once it was needed.
    discovery: Option<KeysUrl>,
    /// Why keys may be missing, as a sentence.
    pub(super) problem: Option<String>,
}

impl Keys {
    /// The keys for nodes that have these. None is taken away while a server cannot be read.
    pub(super) fn replacing(&self, installed: &KeySet) -> KeySet {
        let published = self.of_api_server.union(&self.of_issuer);
        if self.problem.is_some() { published.union(installed) } else { published }
    }

    /// Reads the keys again. `signer` is unknown if the operator could not get a token.
    async fn refresh(&mut self, client: &Client, source: &KeySource, signer: Option<&Signer>) -> Result<(), String> {
        let of_api_server = self.of_api_server.update("the API server", ask_api_server(client).await);
        match signer {
            Some(signer) if !self.of_api_server.has(&signer.key) => self.discovery = KeysUrl::of_issuer(&signer.issuer),
            // The API server had only failed for a moment, and the issuer may not be reachable at all.
            Some(_) if self.of_issuer.0.is_empty() => self.discovery = None,
            _ => {}
        }
        let advice = "set --token-keys-url (tokenKeys.url in the operator's chart)";
        let Some(url) = source.url.as_ref().or(self.discovery.as_ref()) else {
            of_api_server.map_err(|problem| format!("{problem}; {advice}"))?;
            return match signer {
                Some(signer) if self.of_api_server.has(&signer.key) => Ok(()),
                Some(_) => Err(format!("the API server does not list the key that signs its tokens; {advice}")),
                None => Err("the operator cannot check them without a token of its own service account".to_owned()),
            };
        };
        self.of_issuer.update(&url.to_string(), download(url, source.authorities.as_deref(), source.timeout).await)?;
        match signer {
            Some(Signer { key, .. }) if !self.of_issuer.has(key) && !self.of_api_server.has(key) => {
                Err(format!("neither {url} nor the API server lists the key that signs tokens"))
            }
            _ => Ok(()),
        }
    }
}

/// Every service account may read the API server's keys.
async fn ask_api_server(client: &Client) -> Result<Value, String> {
    let failed = |cause: String| format!("cannot read /openid/v1/jwks of the API server: {}", cause.trim());
    let request = Request::get("/openid/v1/jwks").body(Vec::new()).map_err(|error| failed(error.to_string()))?;
    client.request(request).await.map_err(|error| failed(message(&error)))
}

/// Who signs tokens now.
struct Signer {
    issuer: String,
    /// The id of the key.
    key: String,
}

impl Signer {
    /// The token needs no verification, because it comes from the API server.
    fn of(token: &str) -> Option<Self> {
        let key = jsonwebtoken::decode_header(token).ok()?.kid?;
        let claims: Value = jsonwebtoken::dangerous::insecure_decode_claims(token).ok()?;
        Some(Self { issuer: claims["iss"].as_str()?.to_owned(), key })
    }
}

/// The audience of the token that shows who signs. No cluster has it.
const SAMPLE_AUDIENCE: &str = "silhouette.dev";

impl Security {
    /// The keys, which are read again when they are older than the interval.
    pub(super) async fn keys(&self, client: &Client) -> Keys {
        let source = &self.0.key_source;
        let known = || self.0.keys.lock().clone();
        let _turn = match self.0.refreshing_keys.try_lock() {
            Ok(turn) => turn,
            // A slow issuer delays one pass, and not those of all clusters.
            Err(_) if known().read_at.is_some() => return known(),
            Err(_) => self.0.refreshing_keys.lock().await,
        };
        let mut keys = known();
        if keys.read_at.is_some_and(|at| at.elapsed() < source.interval) {
            return keys;
        }
        let sample = self.account_token(client, SAMPLE_AUDIENCE).await;
        let signer = sample.inspect_err(|error| tracing::debug!("{error}")).ok().and_then(|token| Signer::of(&token));
        let problem = keys.refresh(client, source, signer.as_ref()).await.err();
        match (&keys.problem, &problem) {
            (before, Some(now)) if *before != problem => tracing::warn!("cannot update the keys of tokens: {now}"),
            (Some(_), None) => tracing::info!("the keys of tokens are up to date again"),
            _ => {}
        }
        (keys.problem, keys.read_at) = (problem, Some(Instant::now()));
        self.0.keys.lock().clone_from(&keys);
        keys
    }
}

#[cfg(test)]
mod tests {
    use silhouette_tls::TokenKey;

    use super::*;
    use crate::mock_api_server::MockApiServer;

    fn key(id: &str) -> Value {
        let key = TokenKey::read("key", &TokenKey::create().expect("a key")).expect("it reads back");
        let mut set: Value = serde_json::from_str(&key.public().expect("a public key")).expect("a key set");
        set["keys"][0]["kid"] = json!(id);
        set["keys"][0].take()
    }

    #[test]
    fn keys_that_nodes_cannot_use_are_left_out() {
        let (good, mut padded, mut encrypting) = (key("a"), key("b"), key("c"));
        let plain = padded.clone();
        padded["x5c"] = json!(["a certificate"]);
        encrypting["use"] = json!("enc");
        let secret = json!({ "kty": "oct", "kid": "d", "k": "c2VjcmV0" });
        let set = json!({ "keys": [padded, encrypting, secret, { "kty": "future" }, 7, good] });
        assert_eq!(KeySet::read(&set).to_json(), json!({ "keys": [good, plain] }));
    }

    #[tokio::test]
    async fn the_issuer_is_no_longer_asked_once_the_api_server_lists_the_key() {
        let server = MockApiServer::default().fails(500, "InternalError", "try again");
        let client = server.answers(200, json!({ "keys": [key("a")] })).client();
        // Nothing listens there.
        let signer = Signer { issuer: "https://127.0.0.1:1".to_owned(), key: "a".to_owned() };
        let (mut keys, source) = (Keys::default(), KeySource::default());
        assert!(keys.refresh(&client, &source, Some(&signer)).await.is_err());
        assert_eq!(keys.refresh(&client, &source, Some(&signer)).await, Ok(()));
    }

    #[test]
    fn a_set_without_keys_replaces_nothing() {
        let mut keys = KeySet::read(&json!({ "keys": [key("a")] }));
        for sent in [json!({ "keys": [] }), json!({ "error": "try again" }), json!([])] {
            assert!(keys.update("the issuer", Ok(sent)).is_err() && keys.has("a"));
        }
    }
}
