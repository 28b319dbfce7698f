//! The connection of a producer to one broker: it sends what is ready, with several requests in flight, and times the answers.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::pin::pin;

use bytes::BytesMut;
use client::Acks;
use futures_util::future::select;
use net::frame::next_frame;
use reactor::Instant;
use types::ErrorCode;

use super::Producer;
use super::queues::Batch;
use super::wire::{Frames, read_answer};
use crate::leaders::{Connection, LinkError};
use crate::limits::Clients;
use crate::payload::Origin;

/// Requests that are handed to the kernel at once.
const GATHER_MAX: usize = 32;
/// An answer has some dozen bytes for each partition.
const ANSWER_BYTES_MAX: usize = 16 << 20;

pub struct Link {
    broker: i32,
    /// Answers come in the order of the requests.
    in_flight: RefCell<VecDeque<Request>>,
    correlation_id: Cell<i32>,
    answered_at: Cell<Instant>,
}

struct Request {
    correlation_id: i32,
    sent_at: Instant,
    batches: Vec<Batch>,
}

impl Link {
    pub fn new(broker: i32) -> Link {
        Link {
            broker,
            in_flight: RefCell::default(),
            correlation_id: Cell::new(0),
            answered_at: Cell::default(),
        }
    }

    /// Since when the broker has owed an answer.
    pub fn silent_since(&self) -> Option<Instant> {
        Some(
            self.in_flight
                .borrow()
                .front()?
                .sent_at
                .max(self.answered_at.get()),
        )
    }

    pub fn take_in_flight(&self) -> impl Iterator<Item = Batch> + use<> {
        self.in_flight
            .take()
            .into_iter()
            .flat_map(|request| request.batches)
    }

    /// Works until the connection fails.
    pub async fn serve(&self, producer: &Producer, connection: &Connection) -> Result<(), LinkError> {
        let sending = pin!(self.send(producer, connection));
        let receiving = pin!(self.receive(producer, connection));
        select(receiving, sending).await.factor_first().0
    }

    async fn send(&self, producer: &Producer, connection: &Connection) -> Result<(), LinkError> {
        let config = &producer.config;
        let mut frames = Frames::new(connection.version, &producer.leaders.name, config.acks);
        loop {
            let room = config.in_flight.saturating_sub(self.in_flight.borrow().len());
            let now = reactor::now();
            let gathered = (0..room.min(GATHER_MAX)).take_while(|_| self.gather(producer, &mut frames, now));
            if gathered.count() > 0 {
                connection.transport.send(frames.take()).await?;
                if config.acks == Acks::None {
                    let now = reactor::now();
                    self.take_in_flight()
                        .for_each(|batch| producer.acknowledge(&batch, now));
                }
                continue;
            }
            let changed = producer.changed.notified();
            match producer.wake_at(self.broker).filter(|_| room > 0) {
                Some(time) => _ = select(pin!(changed), pin!(reactor::sleep_until(time))).await,
                None => changed.await,
            }
        }
    }

    /// Writes the next request, if one is ready.
    fn gather(&self, producer: &Producer, frames: &mut Frames, now: Instant) -> bool {
        producer.fill(now);
        let mut batches = producer.queues.borrow_mut().take(self.broker, now);
        if batches.is_empty() {
            return false;
        }
        let now_ms = reactor::wall_ms();
        let encoded = batches.iter_mut().map(|batch| {
            let origin = Origin {
                stream: producer.first_stream + batch.queue,
                first: batch.first,
                numbering: producer.numbering,
            };
            let encoded = producer.config.payload.batch(&batch.due, origin, now_ms);
            encoded
                .inspect(|encoded| batch.bytes = encoded.size_bytes() as u64)
                .map(|encoded| (batch.partition, encoded))
        });
        let correlation_id = self
            .correlation_id
            .replace(self.correlation_id.get().wrapping_add(1));
        let is_written = match encoded.collect::<Result<Vec<_>, _>>() {
            Ok(encoded) => {
                frames.write(correlation_id, encoded);
                true
            }
            Err(error) => {
                producer.run.fail(format!("cannot build a batch: {error}"));
                false
            }
        };
        self.in_flight.borrow_mut().push_back(Request {
            correlation_id,
            sent_at: now,
            batches,
        });
        is_written
    }

    async fn receive(&self, producer: &Producer, connection: &Connection) -> Result<(), LinkError> {
        let mut received = BytesMut::new();
        loop {
            if connection.transport.recv(&mut received).await? == 0 {
                return Err(LinkError::Closed);
            }
            let now = reactor::now();
            while let Some(frame) = next_frame(&mut received, ANSWER_BYTES_MAX)? {
                self.answer(producer, connection.version, &frame, now)?;
            }
            self.answered_at.set(now);
            producer.changed.notify_waiters();
        }
    }

    fn answer(&self, producer: &Producer, version: i16, frame: &[u8], now: Instant) -> Result<(), LinkError> {
        let answer = read_answer(version, frame)?;
        producer
            .run
            .throttled(Clients::Producers, answer.throttle_ms, now);
        let mut in_flight = self.in_flight.borrow_mut();
        let expected = in_flight.front().map_or(-1, |request| request.correlation_id);
        if expected != answer.correlation_id {
            let found = answer.correlation_id;
            return Err(LinkError::Order { expected, found });
        }
        for batch in in_flight
            .pop_front()
            .into_iter()
            .flat_map(|request| request.batches)
        {
            match answer.refused.get(&batch.partition) {
                None | Some(ErrorCode::DuplicateSequenceNumber) => producer.acknowledge(&batch, now),
                Some(code) => producer.refuse(batch, *code),
            }
        }
        Ok(())
    }
}
