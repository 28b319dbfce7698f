//! Reads the body of a request, within limits of size, time and memory.

use std::future::poll_fn;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body, Incoming};
use reactor::sync::{Budget, Reservation};
use registry::{Code, MAX_BODY_BYTES, Response};

/// For all bodies together, beyond their first [`FREE_BYTES`].
pub const ROOM_BYTES: usize = 8 * MAX_BODY_BYTES;
/// Most schemas are smaller, so large ones cannot keep them out. The number of connections bounds these bytes.
const FREE_BYTES: usize = 16 * 1024;
/// Most clients read no answer until they have sent all. So a rejected body of up to this size is read and dropped.
const DISCARDED_BYTES_MAX: u64 = 8 * MAX_BODY_BYTES as u64;
const TIMEOUT: Duration = Duration::from_secs(15);

/// The bytes, and their part of the room. It is taken as they arrive, so an announced length costs nothing.
pub async fn read(body: &mut Incoming, room: &Budget) -> Result<(Vec<u8>, Vec<Reservation>), Response> {
    if body.is_end_stream() {
        return Ok((Vec::new(), Vec::new()));
    }
    let Ok(received) = reactor::timeout(TIMEOUT, receive(body, room)).await else {
        let message = format!("The body has not arrived within {} s", TIMEOUT.as_secs());
        return Err(Response::error(Code::BadRequest, &message));
    };
    if received.is_err() {
        discard(body).await;
    }
    received
}

/// Without this, closing the connection could reset it before the client has read the refusal.
pub async fn discard(body: &mut Incoming) {
    let discarding = async {
        let mut length = 0;
        while body.size_hint().lower().saturating_add(length) <= DISCARDED_BYTES_MAX
            && let Some(Ok(chunk)) = next_chunk(body).await
        {
            length += chunk.len() as u64;
        }
    };
    let _a_slow_client_may_lose_its_answer = reactor::timeout(TIMEOUT, discarding).await;
}

async fn receive(body: &mut Incoming, room: &Budget) -> Result<(Vec<u8>, Vec<Reservation>), Response> {
    if body.size_hint().lower() > MAX_BODY_BYTES as u64 {
        return Err(too_large());
    }
    let (mut bytes, mut taken) = (Vec::new(), Vec::new());
    while let Some(chunk) = next_chunk(body).await {
        let chunk = chunk.map_err(|_| Response::error(Code::BadRequest, "The body is incomplete"))?;
        let length = bytes.len() + chunk.len();
        if length > MAX_BODY_BYTES {
            return Err(too_large());
        }
        while (taken.len() + 1) * FREE_BYTES < length {
            taken.push(room.try_reserve(FREE_BYTES).ok_or_else(|| {
                Response::error(
                    Code::Unavailable,
                    "Too many large requests arrive at once: try again",
                )
            })?);
        }
        bytes.extend_from_slice(&chunk);
    }
    Ok((bytes, taken))
}

async fn next_chunk(body: &mut Incoming) -> Option<hyper::Result<Bytes>> {
    let frame = poll_fn(|cx| Pin::new(&mut *body).poll_frame(cx)).await?;
    Some(frame.map(|frame| frame.into_data().unwrap_or_default()))
}

fn too_large() -> Response {
    let message = format!("The request is too large: the registry accepts {MAX_BODY_BYTES} bytes");
    Response::error(Code::BodyTooLarge, &message)
}
