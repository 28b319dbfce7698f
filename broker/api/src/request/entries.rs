//! Counts the memory that a handler needs for the entries of its request. An entry of a few bytes takes a hundred times as
//! much there.

use bytes::BytesMut;
use net::connection::{Charge, Order};
use net::shape::ShapeError;
use net::wire::{ARRAY_ELEMENTS_MAX, WireError};
use node::machine::memory_plan::ENTRY_BYTES;
use shard::Shard;

use super::{Call, Hangup};

/// The entries of a shorter request are not counted: they are few, and most requests are that short.
pub const UNCOUNTED_BYTES_MAX: usize = 2048;

impl Call {
    /// Decodes the body of an API that counts its own entries, and charges their memory. `parse` gets the version, the body
    /// and the most entries that it may allocate for. It returns their number with the request.
    pub(crate) fn parse_counting<T>(
        &mut self,
        shard: &Shard,
        order: Order,
        parse: impl FnOnce(i16, BytesMut, usize) -> Result<(T, usize), ShapeError>,
    ) -> Result<(T, Option<Charge>), Hangup> {
        let (version, body) = (self.version(), self.take_body());
        let is_counted = body.len() > UNCOUNTED_BYTES_MAX;
        let count_max = if is_counted {
            shard.node.memory.entry_count_max()
        } else {
            usize::MAX
        };
        let (request, count) = parse(version, body, count_max).map_err(|error| match error {
            ShapeError::Malformed {
                source:
                    WireError::ArrayTooLong {
                        count, left, allowed, ..
                    },
                ..
            } if count > allowed && count <= left && count_max < ARRAY_ELEMENTS_MAX => {
                Hangup::TooManyEntries { count_max }
            }
            error => error.into(),
        })?;
        let memory = &self.request.connection.memory;
        Ok((
            request,
            is_counted.then(|| memory.charge(count * ENTRY_BYTES, order)),
        ))
    }
}
