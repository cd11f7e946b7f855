//! Authenticates the operator to nodes.
//!
//! The operator signs its own tokens, with a key for each cluster, so that it does not depend on the keys of
//! Kubernetes. A new key takes up to two minutes to reach the nodes. Until then it uses its service account.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::Secret;
use silhouette_tls::{Authority, Dialing, Fingerprint, Rights, Role, TokenKey};
use tonic::{
    Request, Status,
    metadata::{Ascii, MetadataValue},
    service::Interceptor,
};

use super::{
    Error, Security, Subject,
    bundle::{Bundle, text},
};

/// The entry of the signing key in its Secret.
pub(super) const SIGNING_KEY: &str = "token.key";

/// Lifetime of the operator's own tokens. It covers clocks that differ: each token is replaced within a minute.
const TOKEN_LIFETIME: Duration = Duration::from_hours(1);

/// How the operator calls the nodes of one cluster.
#[derive(Clone)]
pub struct Credentials {
    /// What `dialing` trusts.
    pub(crate) authorities: blake3::Hash,
    pub(crate) dialing: Dialing,
    pub(crate) token: Bearer,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Credentials").field("authorities", &self.authorities).finish_non_exhaustive()
    }
}

/// Adds a token to each call, if there is one.
#[derive(Clone, Default)]
pub struct Bearer(Option<MetadataValue<Ascii>>);

impl Bearer {
    fn new(token: &str) -> Result<Self, Error> {
        let mut value = MetadataValue::try_from(format!("Bearer {token}"))
            .map_err(|_| Error::Invalid("the API server has issued a token that is not text".to_owned()))?;
        value.set_sensitive(true);
        Ok(Self(Some(value)))
    }
}

impl std::fmt::Debug for Bearer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Bearer(..)")
    }
}

impl Interceptor for Bearer {
    fn call(&mut self, mut call: Request<()>) -> Result<Request<()>, Status> {
        if let Some(token) = &self.0 {
            call.metadata_mut().insert("authorization", token.clone());
        }
        Ok(call)
    }
}

/// Calls each pod that has TLS with these credentials.
pub type Survey<'a> = dyn Fn(Arc<Credentials>) -> BoxFuture<'a, Vec<Outcome>> + Sync + 'a;

/// What a pod's node made of a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Silent,
    /// The node does not accept the token.
    Refused,
    Answered {
        /// The certificate that the node uses.
        certificate: Fingerprint,
    },
}

/// The key in a Secret. `None` if it is damaged: the operator then creates another one.
pub(super) fn signing_key(secret: &Secret) -> Option<TokenKey> {
    TokenKey::read(SIGNING_KEY, text(secret, SIGNING_KEY)?).ok().filter(|key| key.public().is_ok())
}

impl Security {
    /// The credentials that the fewest nodes with these files refuse, and the nodes' replies to them.
    pub(super) async fn choose_credentials(
        &self,
        subject: &Subject<'_>,
        bundle: &Bundle,
        key: Option<&TokenKey>,
        survey: &Survey<'_>,
    ) -> Result<(Arc<Credentials>, Vec<Outcome>), Error> {
        let cluster = subject.cluster_name()?;
        let (authorities, dialing) = bundle.dialing(&cluster)?;
        let attempt = async |token: &str| {
            let credentials = Credentials { authorities, dialing: dialing.clone(), token: Bearer::new(token)? };
            let credentials = Arc::new(credentials);
            Ok::<_, Error>((Arc::clone(&credentials), survey(credentials).await))
        };
        let audience = cluster.audience();
        let Some(key) = key else { return attempt(&self.account_token(subject.client, &audience).await?).await };
        let (token, _) = key.sign(&cluster, Rights::of(Role::Operator), &Authority::valid_for(TOKEN_LIFETIME))?;
        let own = attempt(&token).await?;
        if refusals(&own.1) == 0 {
            return Ok(own);
        }
        let Ok(token) = self.account_token(subject.client, &audience).await else { return Ok(own) };
        let of_account = attempt(&token).await?;
        Ok(if refusals(&of_account.1) < refusals(&own.1) { of_account } else { own })
    }
}

fn refusals(replies: &[Outcome]) -> usize {
    replies.iter().filter(|reply| **reply == Outcome::Refused).count()
}
