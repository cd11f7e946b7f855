//! `Exchange`: a `PublishBatch` that goes on as a `WatchRound` or a `WaitForStep`. A follower forwards the publication, and serves the
//! rest itself.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use silhouette_proto::v1::{self, encoded_batch, rounds_exchange_response::Event, rounds_server::Rounds as _};
use tonic::{Request, Status};

use super::{
    ResponseStream, RoundsService,
    watch::{Watching, watch},
};
use crate::{
    client_api::{runs::StepWait, validate::StepName},
    error::ApiError,
};

/// Returns once the publication is durable. Whatever fails after that is an error within the stream, behind `published`.
pub(super) async fn exchange(
    service: &RoundsService,
    request: Request<v1::RoundsExchangeRequest>,
) -> Result<ResponseStream<v1::RoundsExchangeResponse>, Status> {
    let watching = Watching::of(&request)?;
    let (metadata, extensions, v1::RoundsExchangeRequest { publication, with_table }) = request.into_parts();
    let publication = publication.ok_or_else(|| ApiError::field("publication", "set the publication"))?;
    let (named_uid, step) = (publication.round_uid.clone(), step_of(&publication).map(StepName::read).transpose()?);
    let published = service.publish_batch(Request::from_parts(metadata, extensions, publication)).await?.into_inner();

    let round_uid = if named_uid.is_empty() { published.round_uid.clone() } else { named_uid };
    let node = service.node.clone();
    let later = stream::once(async move {
        watching.permits.become_watch()?;
        if let Some(step) = step {
            let ready = StepWait { node, watching, step, with_table }.until_ready().await?;
            return Ok::<_, Status>(stream::iter([Ok(Event::Step(Box::new(ready)))]).boxed());
        }
        let request =
            v1::WatchRoundRequest { round_uid, after_revision: 0, omit_workers: true, until_ready: true, with_table };
        Ok(watch(node, watching, &request).await?.map_ok(Box::new).map_ok(Event::Change).boxed())
    });
    let events = stream::iter([Ok(Event::Published(published))]).chain(later.try_flatten());
    Ok(events.map_ok(|event| v1::RoundsExchangeResponse { event: Some(event) }).boxed())
}

/// The step of a run that a publication is for, if any.
fn step_of(publication: &v1::PublishBatchRequest) -> Option<&v1::StepName> {
    match publication.encoded.as_ref().and_then(|batch| batch.round.as_ref()) {
        Some(encoded_batch::Round::Start(start)) => start.step.as_deref(),
        _ => publication.start.as_ref()?.step.as_deref(),
    }
}
