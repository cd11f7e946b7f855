//! `Exchange`: a `PublishBatch` that goes on as a `WatchRound`. A follower forwards the publication, and serves the rest itself.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use silhouette_proto::v1::{self, rounds_exchange_response::Event, rounds_server::Rounds as _};
use tonic::{Request, Status};

use super::{
    ResponseStream, RoundsService,
    watch::{Watching, watch},
};
use crate::error::ApiError;

/// Returns once the publication is durable. Whatever fails after that is an error within the stream, behind `published`.
pub(super) async fn exchange(
    service: &RoundsService,
    request: Request<v1::RoundsExchangeRequest>,
) -> Result<ResponseStream<v1::RoundsExchangeResponse>, Status> {
    let watching = Watching::of(&request)?;
    let (metadata, extensions, v1::RoundsExchangeRequest { publication, with_table }) = request.into_parts();
    let publication = publication.ok_or_else(|| ApiError::field("publication", "set the publication"))?;
    let named_uid = publication.round_uid.clone();
    let published = service.publish_batch(Request::from_parts(metadata, extensions, publication)).await?.into_inner();

    let round_uid = if named_uid.is_empty() { published.round_uid.clone() } else { named_uid };
    let request =
        v1::WatchRoundRequest { round_uid, after_revision: 0, omit_workers: true, until_ready: true, with_table };
    let node = service.node.clone();
    let changes = stream::once(async move {
        watching.permits.become_watch()?;
        Ok::<_, Status>(watch(node, watching, &request).await?)
    });
    let events = stream::iter([Ok(Event::Published(published))])
        .chain(changes.try_flatten().map_ok(Box::new).map_ok(Event::Change));
    Ok(events.map_ok(|event| v1::RoundsExchangeResponse { event: Some(event) }).boxed())
}
