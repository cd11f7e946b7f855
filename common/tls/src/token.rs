//! Signs and verifies tokens: JSON Web Tokens with the rights that they give, and those that Kubernetes issues to pods.

use std::{
    fmt,
    num::NonZeroU32,
    ops::Range,
    time::{Duration, SystemTime},
};

use jsonwebtoken::{
    Algorithm, AlgorithmFamily, DecodingKey, EncodingKey, Header, Validation,
    errors::ErrorKind,
    jwk::{Jwk, JwkSet},
};
use rcgen::KeyPair;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use zeroize::Zeroizing;

use crate::{ClusterName, Credential, Grant, Rights, TlsError, authority::create_key, format_time};

/// A private key that signs tokens.
pub struct TokenKey(EncodingKey);

impl fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenKey(..)")
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Claims {
    aud: String,
    exp: u64,
    nbf: u64,
    jti: String,
    #[serde(flatten)]
    grant: Grant,
}

impl TokenKey {
    /// Creates a key, as PEM.
    pub fn create() -> Result<Zeroizing<String>, TlsError> {
        Ok(Zeroizing::new(create_key()?.serialize_pem()))
    }

    /// Reads a key from PEM. `file` is used only in errors.
    pub fn read(file: &str, pem: &str) -> Result<Self, TlsError> {
        let key = KeyPair::from_pem(pem)
            .map_err(|error| TlsError::invalid(file, format!("is not a private key: {error}")))?;
        Ok(Self(EncodingKey::from_ec_der(key.serialized_der())))
    }

    /// The public key, as a JSON Web Key Set.
    pub fn public(&self) -> Result<String, TlsError> {
        let key = Jwk::from_encoding_key(&self.0, Algorithm::ES256).map_err(|error| failed(&error))?;
        serde_json::to_string(&JwkSet { keys: vec![key] }).map_err(|error| TlsError::Refused(error.to_string()))
    }

    /// Signs a token that gives these rights in a cluster. Returns it and its id, for revocation.
    pub fn sign(
        &self,
        cluster: &ClusterName,
        rights: impl Into<Grant>,
        valid: &Range<SystemTime>,
    ) -> Result<(String, String), TlsError> {
        /// The first digit is a letter, since YAML would take some ids for numbers.
        const LETTER: u64 = 0xa << 60;
        let random = getrandom::u64().map_err(|_| TlsError::Refused("no random bytes are available".to_owned()))?;
        let id = format!("{:016x}", random | LETTER);
        let seconds = |time: SystemTime| time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
        let (nbf, exp) = (seconds(valid.start), seconds(valid.end));
        let claims = Claims { aud: cluster.audience(), exp, nbf, jti: id.clone(), grant: rights.into() };
        let token = jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &self.0);
        Ok((token.map_err(|error| failed(&error))?, id))
    }
}

fn failed(error: &jsonwebtoken::errors::Error) -> TlsError {
    TlsError::Refused(format!("cannot sign a token: {error}"))
}

/// Why a token is not accepted, to follow "the token".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TokenError(String);

const UNKNOWN_KEY: &str = "was signed by an unknown key";
const UNKNOWN_KUBERNETES_KEY: &str =
    "was signed by an unknown key; if Kubernetes has just begun to use it, nodes learn it within minutes";

impl TokenError {
    /// Whether the token claims to be from Kubernetes, whose newest key may not have arrived yet.
    pub fn may_pass_later(&self) -> bool {
        self.0 == UNKNOWN_KUBERNETES_KEY
    }
}

/// The public keys that verify tokens.
#[derive(Default)]
pub struct TokenKeys {
    /// Of those who may sign rights.
    own: Vec<Key>,
    /// Of a Kubernetes API server, whose tokens only say who a pod is.
    kubernetes: Vec<Key>,
}

struct Key {
    id: Option<String>,
    key: DecodingKey,
}

impl fmt::Debug for TokenKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TokenKeys({} own, {} of Kubernetes)", self.own.len(), self.kubernetes.len())
    }
}

/// A token whose signature, times and audience are right.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedToken {
    /// For revocation.
    pub id: Option<String>,
    pub valid_from: SystemTime,
    pub expires: SystemTime,
    pub subject: Subject,
    /// The quota of disk space that was signed together with the rights.
    pub memory: Option<u64>,
    /// Likewise, the share of the open rounds.
    pub open_rounds: Option<NonZeroU32>,
}

impl VerifiedToken {
    /// What it can be revoked by.
    pub fn credential(&self) -> Credential {
        let account = match &self.subject {
            Subject::ServiceAccount { account, .. } => Some(account.clone()),
            Subject::Rights(_) => None,
        };
        Credential::of_token(self.id.as_deref().map(str::to_ascii_lowercase), account, self.valid_from)
    }
}

/// Whom a token stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// A caller with these rights.
    Rights(Rights),
    /// A pod, or another user of a Kubernetes service account.
    ServiceAccount {
        /// `NAMESPACE/NAME`.
        account: String,
        pod: Option<String>,
    },
}

#[derive(Deserialize)]
struct KubernetesClaims {
    #[serde(default)]
    nbf: u64,
    exp: u64,
    jti: Option<String>,
    #[serde(rename = "kubernetes.io")]
    kubernetes: KubernetesIdentity,
}

#[derive(Deserialize)]
struct KubernetesIdentity {
    namespace: String,
    serviceaccount: NamedObject,
    pod: Option<NamedObject>,
}

#[derive(Deserialize)]
struct NamedObject {
    name: String,
}

impl TokenKeys {
    /// Reads two JSON Web Key Sets.
    pub fn read(own: serde_json::Value, kubernetes: serde_json::Value) -> Result<Self, String> {
        Ok(Self { own: read_keys(own)?, kubernetes: read_keys(kubernetes)? })
    }

    /// Verifies a token for this cluster.
    pub fn verify(&self, token: &str, cluster: &ClusterName) -> Result<VerifiedToken, TokenError> {
        let audience = cluster.audience();
        if let Some(claims) = check::<Claims>(&self.own, token, &audience)? {
            let Claims { jti, nbf, exp, grant, .. } = claims;
            let Grant { rights, memory, open_rounds } = grant;
            let (subject, valid_from, expires) = (Subject::Rights(rights), at(nbf), at(exp));
            return Ok(VerifiedToken { id: Some(jti), valid_from, expires, subject, memory, open_rounds });
        }
        if let Some(claims) = check::<KubernetesClaims>(&self.kubernetes, token, &audience)? {
            let KubernetesIdentity { namespace, serviceaccount, pod } = claims.kubernetes;
            let account = format!("{namespace}/{}", serviceaccount.name);
            let subject = Subject::ServiceAccount { account, pod: pod.map(|pod| pod.name) };
            let (valid_from, expires) = (at(claims.nbf), at(claims.exp));
            return Ok(VerifiedToken { id: claims.jti, valid_from, expires, subject, memory: None, open_rounds: None });
        }
        let may_be_new = !self.kubernetes.is_empty()
            && jsonwebtoken::dangerous::insecure_decode_claims::<KubernetesClaims>(token).is_ok();
        Err(TokenError(if may_be_new { UNKNOWN_KUBERNETES_KEY } else { UNKNOWN_KEY }.to_owned()))
    }
}

fn at(seconds: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)
}

fn read_keys(set: serde_json::Value) -> Result<Vec<Key>, String> {
    if set.is_null() {
        return Ok(Vec::new());
    }
    let set: JwkSet = serde_json::from_value(set).map_err(|error| format!("is not a JSON Web Key Set: {error}"))?;
    let keys = set.keys.into_iter().map(|jwk| {
        let key = DecodingKey::from_jwk(&jwk).map_err(|error| format!("has a key that cannot be used: {error}"))?;
        if key.family() == AlgorithmFamily::Hmac {
            return Err("has a secret key, and must have public keys only".to_owned());
        }
        Ok(Key { id: jwk.common.key_id, key })
    });
    keys.collect()
}

/// The claims of a token that one of these keys has signed; `None` if none has.
fn check<C: DeserializeOwned>(keys: &[Key], token: &str, audience: &str) -> Result<Option<C>, TokenError> {
    let problem = |sentence: &str| TokenError(sentence.to_owned());
    let header = jsonwebtoken::decode_header(token).map_err(|_| problem("is not a JSON Web Token"))?;
    for Key { id, key } in keys {
        if header.kid.is_some() && id.is_some() && header.kid != *id {
            continue;
        }
        let mut validation = Validation::new_for_family(key.family());
        validation.set_audience(&[audience]);
        validation.set_required_spec_claims(&["exp", "aud"]);
        validation.validate_nbf = true;
        let error = match jsonwebtoken::decode::<C>(token, key, &validation) {
            Ok(decoded) => return Ok(Some(decoded.claims)),
            Err(error) => error,
        };
        // The signature is checked before everything that follows it.
        return Err(match error.kind() {
            ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm => continue,
            ErrorKind::ExpiredSignature => TokenError(describe_times(token, "expired at", |times| times.exp)),
            ErrorKind::ImmatureSignature => TokenError(describe_times(token, "is valid from", |times| times.nbf)),
            ErrorKind::InvalidAudience => TokenError(format!("is not for this cluster, whose audience is {audience}")),
            _ => TokenError(format!("has invalid claims: {error}")),
        });
    }
    Ok(None)
}

#[derive(Deserialize)]
struct Times {
    exp: Option<u64>,
    nbf: Option<u64>,
}

/// Names a time of a token whose signature is right, and this machine's time.
fn describe_times(token: &str, verb: &str, time: fn(&Times) -> Option<u64>) -> String {
    let times = jsonwebtoken::dangerous::insecure_decode_claims::<Times>(token).ok();
    let time = times.and_then(|times| time(&times)).map_or_default(|time| format_time(at(time)));
    format!("{verb} {time}, and this node's clock says {}", format_time(SystemTime::now()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::Role;

    const HOUR: Duration = Duration::from_hours(1);

    fn key() -> TokenKey {
        TokenKey::read("token.key", &TokenKey::create().expect("created")).expect("it reads back")
    }

    fn public(key: &TokenKey) -> Value {
        serde_json::from_str(&key.public().expect("a key set")).expect("JSON")
    }

    fn blue() -> ClusterName {
        "blue".parse().expect("a name")
    }

    fn worker() -> Rights {
        Rights { worker: Some("w3".to_owned()), rounds: Some(vec!["levels-*".to_owned()]), ..Rights::of(Role::Worker) }
    }

    fn now() -> u64 {
        SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("after 1970").as_secs()
    }

    fn sign(key: &TokenKey, claims: &Value) -> String {
        jsonwebtoken::encode(&Header::new(Algorithm::ES256), claims, &key.0).expect("signed")
    }

    #[test]
    fn a_token_gives_the_rights_that_were_signed() {
        let key = key();
        let keys = TokenKeys::read(public(&key), Value::Null).expect("the keys read back");
        let until = SystemTime::now() + HOUR;
        let (token, id) = key.sign(&blue(), worker(), &(SystemTime::now()..until)).expect("signed");
        let verified = keys.verify(&token, &blue()).expect("it is valid");
        assert_eq!(verified.subject, Subject::Rights(worker()));
        assert!(verified.expires <= until && verified.id.as_ref() == Some(&id));
        assert!(id.len() == 16 && id.starts_with(char::is_alphabetic), "{id}");
    }

    #[test]
    fn each_defect_is_refused_with_its_own_message() {
        let (ours, theirs) = (key(), key());
        let keys = TokenKeys::read(public(&ours), Value::Null).expect("the keys read back");
        let claims =
            |exp: Value, nbf: u64, aud: &str| json!({"aud": aud, "exp": exp, "nbf": nbf, "jti": "1", "role": "reader"});
        let (later, aud) = (json!(now() + 3600), "silhouette.dev/blue");
        let good = claims(later.clone(), now(), aud);
        assert!(keys.verify(&sign(&ours, &good), &blue()).is_ok());
        let unsigned = {
            let part = |value: &Value| {
                use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
                URL_SAFE_NO_PAD.encode(value.to_string())
            };
            format!("{}.{}.", part(&json!({"alg": "none", "typ": "JWT"})), part(&good))
        };
        for (token, complaint) in [
            (sign(&ours, &claims(json!(now() - 3600), 0, aud)), "expired at"),
            (sign(&ours, &claims(later.clone(), now() + 1800, aud)), "is valid from"),
            (sign(&ours, &claims(later.clone(), now(), "silhouette.dev/green")), "is not for this cluster"),
            (sign(&ours, &claims(json!("tomorrow"), now(), aud)), "invalid claims"),
            (sign(&ours, &json!({"aud": aud, "jti": "1", "role": "reader", "nbf": 0})), "invalid claims"),
            (sign(&theirs, &good), "was signed by an unknown key"),
            (unsigned, "is not a JSON Web Token"),
            ("abc".to_owned(), "is not a JSON Web Token"),
        ] {
            let problem = keys.verify(&token, &blue()).expect_err(complaint).to_string();
            assert!(problem.contains(complaint), "{complaint}: {problem}");
        }
    }

    #[test]
    fn a_kubernetes_token_identifies_a_pod_but_carries_no_rights() {
        let (ours, theirs) = (key(), key());
        let keys = TokenKeys::read(public(&ours), public(&theirs)).expect("the keys read back");
        let name: ClusterName = "graphs.demo".parse().expect("a name");
        let claims = json!({
            "aud": ["silhouette.dev/graphs/demo"], "exp": now() + 3600, "nbf": now(), "jti": "1", "role": "administrator",
            "kubernetes.io": {"namespace": "graphs", "serviceaccount": {"name": "worker"}, "pod": {"name": "p-3-abcde"}},
        });
        let verified = keys.verify(&sign(&theirs, &claims), &name).expect("it is valid");
        let pod = Subject::ServiceAccount { account: "graphs/worker".to_owned(), pod: Some("p-3-abcde".to_owned()) };
        assert_eq!(verified.subject, pod);
        let (unknown, own) = (sign(&key(), &claims), sign(&key(), &json!({"aud": "a", "exp": 1, "role": "reader"})));
        assert!(keys.verify(&unknown, &name).expect_err("its key is unknown").may_pass_later());
        assert!(!keys.verify(&own, &name).expect_err("its key is unknown").may_pass_later());
    }
}
