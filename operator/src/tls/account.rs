//! Authenticates the operator to nodes with tokens of its own service account, and learns the keys that verify all such
//! tokens.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use http::Request;
use k8s_openapi::api::{
    authentication::v1::{SelfSubjectReview, TokenRequest, TokenRequestSpec},
    core::v1::ServiceAccount,
};
use kube::{Api, Client, api::PostParams};
use serde_json::Value;
use silhouette_tls::{ClusterName, Dialing};
use tonic::{
    Request as Call, Status,
    metadata::{Ascii, MetadataValue},
    service::Interceptor,
};

use super::{Error, Security};

/// How the operator calls the nodes of one cluster.
#[derive(Clone)]
pub struct Credentials {
    /// The authorities that `dialing` trusts.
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
pub struct Bearer(Option<(MetadataValue<Ascii>, Instant)>);

impl std::fmt::Debug for Bearer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Bearer(..)")
    }
}

impl Interceptor for Bearer {
    fn call(&mut self, mut call: Call<()>) -> Result<Call<()>, Status> {
        if let Some((token, _)) = &self.0 {
            call.metadata_mut().insert("authorization", token.clone());
        }
        Ok(call)
    }
}

/// The service account that the operator runs as.
#[derive(Debug, Clone)]
pub(super) struct Account {
    namespace: String,
    name: String,
}

impl Account {
    /// `NAMESPACE/NAME`.
    pub(super) fn full_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// The account that the API server sees.
    async fn of(client: &Client) -> Result<Self, Error> {
        let reviews: Api<SelfSubjectReview> = Api::all(client.clone());
        let review = reviews.create(&PostParams::default(), &SelfSubjectReview::default()).await;
        let status = review.map_err(Error::of("selfsubjectreview"))?.status;
        let user = status.and_then(|status| status.user_info?.username).unwrap_or_default();
        let account = user.strip_prefix("system:serviceaccount:").and_then(|account| account.split_once(':'));
        match account {
            Some((namespace, name)) => Ok(Self { namespace: namespace.to_owned(), name: name.to_owned() }),
            None => Err(Error::NoAccount { user }),
        }
    }
}

/// The public keys of the API server.
#[derive(Clone)]
pub(super) struct Keys {
    at: Instant,
    set: Value,
}

/// The API server's keys change once in years, and are published before they are used.
const KEYS_MAX_AGE: Duration = Duration::from_mins(5);

/// Lifetime of the operator's tokens. A node that is given one can use it nowhere else.
const TOKEN_SECONDS: i64 = 3600;

impl Security {
    pub(super) async fn account(&self, client: &Client) -> Result<&Account, Error> {
        self.0.account.get_or_try_init(|| Account::of(client)).await
    }

    /// The JSON Web Key Set with which nodes verify tokens of service accounts. Every service account may read it.
    pub(super) async fn keys(&self, client: &Client) -> Result<Value, Error> {
        let cached = self.0.keys.lock().clone().filter(|keys| keys.at.elapsed() < KEYS_MAX_AGE);
        if let Some(Keys { set, .. }) = cached {
            return Ok(set);
        }
        let failed = || Error::of("the API server's keys (/openid/v1/jwks)");
        let request =
            Request::get("/openid/v1/jwks").body(Vec::new()).map_err(|error| Error::Invalid(error.to_string()))?;
        let text = client.request_text(request).await.map_err(failed())?;
        let mut set: Value = serde_json::from_str(&text).map_err(kube::Error::SerdeError).map_err(failed())?;
        if let Some(keys) = set["keys"].as_array_mut() {
            // API servers of one control plane may list them in different orders.
            keys.sort_by_key(|key| key["kid"].to_string());
        }
        *self.0.keys.lock() = Some(Keys { at: Instant::now(), set: set.clone() });
        Ok(set)
    }

    /// Credentials for a cluster whose nodes have these authorities. The last ones are used again while they last.
    pub(super) async fn credentials_for(
        &self,
        client: &Client,
        cluster: &ClusterName,
        authorities: &str,
        last: Option<Arc<Credentials>>,
    ) -> Result<Arc<Credentials>, Error> {
        let digest = blake3::hash(authorities.as_bytes());
        let is_fresh = |token: &Bearer| token.0.as_ref().is_some_and(|(_, until)| *until > Instant::now());
        let last = last.filter(|last| is_fresh(&last.token));
        if let Some(last) = last.as_ref().filter(|last| last.authorities == digest) {
            return Ok(Arc::clone(last));
        }
        let dialing = Dialing::to_nodes_of(cluster, authorities.as_bytes())?;
        let token = match last {
            Some(last) => last.token.clone(),
            None => self.token(client, cluster).await?,
        };
        Ok(Arc::new(Credentials { authorities: digest, dialing, token }))
    }

    /// A new token, which only nodes of this cluster accept.
    async fn token(&self, client: &Client, cluster: &ClusterName) -> Result<Bearer, Error> {
        let Account { namespace, name } = self.account(client).await?;
        let accounts: Api<ServiceAccount> = Api::namespaced(client.clone(), namespace);
        let request = TokenRequest {
            spec: TokenRequestSpec {
                audiences: vec![cluster.audience()],
                expiration_seconds: Some(TOKEN_SECONDS),
                bound_object_ref: None,
            },
            ..TokenRequest::default()
        };
        let issued = accounts.create_token_request(name, &PostParams::default(), &request).await;
        let status = issued.map_err(Error::of(format!("token of serviceaccount {namespace}/{name}")))?.status;
        let status = status.ok_or_else(|| Error::Invalid("the API server has issued no token".to_owned()))?;
        let mut value = MetadataValue::try_from(format!("Bearer {}", status.token))
            .map_err(|_| Error::Invalid("the API server has issued a token that is not text".to_owned()))?;
        value.set_sensitive(true);
        let lifetime = status.expiration_timestamp.0.duration_since(k8s_openapi::jiff::Timestamp::now());
        let lifetime = Duration::try_from(lifetime).unwrap_or_default();
        Ok(Bearer(Some((value, Instant::now() + lifetime / 2))))
    }
}
