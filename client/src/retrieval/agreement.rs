//! Gets a round's description, from one node or from a majority that agrees on it.

use std::sync::Arc;

use silhouette_proto::v1::{GetShapeRequest, GetShapeResponse, get_shape_request};

use super::{
    Shape,
    electorate::{Electorate, Question, Turnout},
};
use crate::{
    Agreement, Error, RoundName,
    network::{Call, Network, retrieval},
};

const DESCRIBING: Call = Call::reads("describing the round");
const DESCRIPTION: Question = Question { call: DESCRIBING, object: "the round's description", turnout: Turnout::All };

/// Requests a round's description from as many nodes as the agreement requires.
pub(super) async fn describe(network: &Arc<Network>, agreement: Agreement, round: &RoundName) -> Result<Shape, Error> {
    let send = |connection| {
        let request = request(round);
        async move { retrieval(connection).get_shape(request).await }
    };
    let shape = match agreement {
        Agreement::AnyNode => read(network.call(DESCRIBING, send).await?)?,
        Agreement::Majority => Electorate::of(network).await?.decide(network, DESCRIPTION, send, read).await?,
    };
    match round {
        RoundName::Uid(uid) if *uid != shape.uid() => {
            Err(Error::inconsistent(DESCRIPTION.object, format!("it belongs to round {}", shape.uid())))
        }
        _ => Ok(shape),
    }
}

fn request(round: &RoundName) -> GetShapeRequest {
    let round = match round {
        RoundName::Id(id) => get_shape_request::Round::RoundId(id.clone()),
        RoundName::Uid(uid) => get_shape_request::Round::RoundUid(uid.to_string()),
    };
    GetShapeRequest { round: Some(round) }
}

fn read(response: GetShapeResponse) -> Result<Shape, Error> {
    Shape::from_wire(&response.shape.ok_or_else(|| Error::inconsistent("the answer", "it holds no description"))?)
}
