//! Reads the body of a POST, within limits of size, time and memory.

use std::time::Duration;

use futures_util::StreamExt;
use http::{StatusCode, header};
use reactor::sync::{Budget, Reservation};

use super::Request;
use crate::failure::Failure;
use crate::fields::Fields;

/// A record of 1 MiB, all of whose bytes are escaped.
pub const FORM_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The largest form of a user who has not logged in.
pub const SMALL_FORM_BYTES_MAX: usize = 16 * 1024;
/// For all forms together, beyond their first [`SMALL_FORM_BYTES_MAX`].
pub const ROOM_BYTES: usize = 8 * FORM_BYTES_MAX;
/// A field of two bytes takes fifty in memory.
const FIELDS_MAX: usize = 20_000;
const TIMEOUT: Duration = Duration::from_secs(15);
/// A browser reads no response until it has sent all. So a form of up to this many times the limit is read and dropped.
const DRAINED_FACTOR: usize = 8;

/// The fields, and their part of the room.
pub async fn read(
    request: &mut Request,
    bytes_max: usize,
    room: &Budget,
) -> Result<(Fields, Vec<Reservation>), Failure> {
    let slow = |_| {
        Failure::new(
            StatusCode::REQUEST_TIMEOUT,
            "USAGE",
            "the form has not arrived in time",
        )
    };
    let (bytes, taken) = reactor::timeout(TIMEOUT, receive(request, bytes_max, room))
        .await
        .map_err(slow)??;
    if memchr::memchr_iter(b'&', &bytes).count() >= FIELDS_MAX {
        return Err(too_large(FIELDS_MAX, "fields"));
    }
    Ok((Fields::decode(&bytes), taken))
}

async fn receive(
    request: &mut Request,
    bytes_max: usize,
    room: &Budget,
) -> Result<(Vec<u8>, Vec<Reservation>), Failure> {
    let announced = request
        .header(header::CONTENT_LENGTH)
        .and_then(|length| length.parse().ok());
    let (mut bytes, mut taken, mut length) = (Vec::new(), Vec::new(), 0);
    while announced.unwrap_or(length) <= bytes_max * DRAINED_FACTOR {
        let Some(chunk) = request.body.next().await else {
            if length > bytes_max {
                break;
            }
            return Ok((bytes, taken));
        };
        let chunk = chunk.map_err(|_| Failure::usage("the form has not arrived completely"))?;
        length += chunk.len();
        if length > bytes_max {
            continue;
        }
        while (taken.len() + 1) * SMALL_FORM_BYTES_MAX < length {
            let part = room.try_reserve(SMALL_FORM_BYTES_MAX);
            taken.push(part.ok_or_else(|| Failure::busy("too many large forms arrive at once: try again"))?);
        }
        bytes.extend_from_slice(&chunk);
    }
    Err(too_large(bytes_max, "bytes"))
}

fn too_large(limit: usize, unit: &str) -> Failure {
    let message = format!("the form is too large: the console accepts {limit} {unit}");
    Failure::new(StatusCode::PAYLOAD_TOO_LARGE, "USAGE", message)
}
