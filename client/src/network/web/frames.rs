//! Turns a body of gRPC-Web into one of gRPC. They differ only in that the trailers of gRPC-Web are a last frame of the body.
//!
//! The decoder of `tonic-web` would buffer a frame of any length that a server announces.

use std::error::Error;

use bytes::{Bytes, BytesMut};
use futures_util::stream;
use http::{HeaderMap, HeaderName, HeaderValue};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::{Body as HttpBody, Frame};
use tonic::{Status, body::Body};

use crate::network::{Failure, MAX_MESSAGE_BYTES, failure::innermost};

/// A frame begins with one byte of flags and four of length.
const HEADER_BYTES: usize = 5;
const TRAILERS_FLAG: u8 = 0x80;
/// A status has three.
const MAX_TRAILERS: usize = 32;

pub(super) fn to_grpc(body: impl HttpBody<Data = Bytes, Error: Error + Send> + Send + Unpin + 'static) -> Body {
    let frames = stream::try_unfold((body, BytesMut::new()), |(mut body, mut buffer)| async move {
        let frame = next_frame(&mut body, &mut buffer).await?;
        Ok::<_, Status>(frame.map(|frame| (frame, (body, buffer))))
    });
    Body::new(StreamBody::new(frames))
}

async fn next_frame(
    body: &mut (impl HttpBody<Data = Bytes, Error: Error> + Unpin),
    buffer: &mut BytesMut,
) -> Result<Option<Frame<Bytes>>, Failure> {
    loop {
        if let Some(frame) = take_frame(buffer)? {
            if frame[0] & TRAILERS_FLAG == 0 {
                return Ok(Some(Frame::data(frame)));
            }
            // Only a response that was read to its end leaves its connection usable.
            body.frame().await;
            return Ok(Some(Frame::trailers(read_trailers(&frame[HEADER_BYTES..]))));
        }
        match body.frame().await {
            Some(Ok(chunk)) => buffer.extend_from_slice(&chunk.into_data().unwrap_or_default()),
            Some(Err(error)) => return Err(Failure::Broken(format!("its answer broke off: {}", innermost(&error)))),
            None if buffer.is_empty() => return Ok(None),
            None => return Err(Failure::Broken("its answer broke off".to_owned())),
        }
    }
}

/// Removes the first frame from the buffer, with its header, if it is complete.
fn take_frame(buffer: &mut BytesMut) -> Result<Option<Bytes>, Failure> {
    let Some(&[_flags, length @ ..]) = buffer.first_chunk::<HEADER_BYTES>() else { return Ok(None) };
    let length = u32::from_be_bytes(length) as usize;
    if length > MAX_MESSAGE_BYTES {
        return Err(Failure::foreign(format!("it announced a message of {length} bytes, which is too long")));
    }
    Ok((buffer.len() >= HEADER_BYTES + length).then(|| buffer.split_to(HEADER_BYTES + length).freeze()))
}

fn read_trailers(content: &[u8]) -> HeaderMap {
    let field = |line: &str| {
        let (name, value) = line.split_once(':')?;
        Some((HeaderName::try_from(name).ok()?, HeaderValue::try_from(value.trim()).ok()?))
    };
    String::from_utf8_lossy(content).lines().take(MAX_TRAILERS).filter_map(field).collect()
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use http_body_util::Collected;

    use super::*;

    const MESSAGES: &[u8] = b"\0\0\0\0\x02hi\0\0\0\0\0";
    const TRAILERS: &[u8] = b"\x80\0\0\0\x22grpc-status:5\r\nGrpc-Message: a:b\r\n";

    async fn read(body: &[u8], chunk_bytes: usize) -> Result<Collected<Bytes>, Failure> {
        let chunk = |bytes| Ok::<_, Infallible>(Frame::data(Bytes::copy_from_slice(bytes)));
        let chunks: Vec<_> = body.chunks(chunk_bytes).map(chunk).collect();
        to_grpc(StreamBody::new(stream::iter(chunks))).collect().await.map_err(|status| Failure::from_status(&status))
    }

    #[tokio::test]
    async fn messages_and_trailers_are_found_however_the_body_is_divided() {
        let body = [MESSAGES, TRAILERS].concat();
        for chunk_bytes in 1..=body.len() {
            let collected = read(&body, chunk_bytes).await.unwrap();
            let status = Status::from_header_map(collected.trailers().unwrap()).unwrap();
            assert_eq!((status.code(), status.message()), (tonic::Code::NotFound, "a:b"));
            assert_eq!(collected.to_bytes(), MESSAGES);
        }
    }

    #[tokio::test]
    async fn a_body_that_ends_within_a_frame_is_a_lost_answer() {
        for cut in [&MESSAGES[..3], &MESSAGES[..6], &TRAILERS[..20]] {
            assert!(matches!(read(cut, 4).await, Err(Failure::Broken(_))), "{cut:?}");
        }
    }

    #[tokio::test]
    async fn an_overlong_frame_is_refused_by_its_header() {
        assert!(matches!(read(b"\0\xff\xff\xff\xff", 5).await, Err(Failure::Foreign { .. })));
    }
}
