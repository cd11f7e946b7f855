//! The service account that the operator runs as.

use k8s_openapi::api::{
    authentication::v1::{SelfSubjectReview, TokenRequest, TokenRequestSpec},
    core::v1::ServiceAccount,
};
use kube::{Api, Client, api::PostParams};
use zeroize::Zeroizing;

use super::{Error, Security};

/// Lifetime of the account's tokens: the shortest that Kubernetes allows. Each is replaced within a minute.
const TOKEN_SECONDS: i64 = 600;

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

impl Security {
    pub(super) async fn account(&self, client: &Client) -> Result<&Account, Error> {
        self.0.account.get_or_try_init(|| Account::of(client)).await
    }

    /// A new token of the account, which only this audience accepts.
    pub(super) async fn account_token(&self, client: &Client, audience: &str) -> Result<Zeroizing<String>, Error> {
        let Account { namespace, name } = self.account(client).await?;
        let accounts: Api<ServiceAccount> = Api::namespaced(client.clone(), namespace);
        let request = TokenRequest {
            spec: TokenRequestSpec {
                audiences: vec![audience.to_owned()],
                expiration_seconds: Some(TOKEN_SECONDS),
                bound_object_ref: None,
            },
            ..TokenRequest::default()
        };
        let issued = accounts.create_token_request(name, &PostParams::default(), &request).await;
        let status = issued.map_err(Error::of(format!("token of serviceaccount {namespace}/{name}")))?.status;
        let status = status.ok_or_else(|| Error::Invalid("the API server has issued no token".to_owned()))?;
        Ok(Zeroizing::new(status.token))
    }
}
