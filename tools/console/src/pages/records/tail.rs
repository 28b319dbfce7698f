//! The live tail, as server-sent events. It joins no group, and keeps no records.
//!
//! Each round asks for the ends of the partitions, and searches backwards from there to the ends of the round before. What does
//! not fit into one event is counted as skipped. A busy topic therefore costs little more than a quiet one, and a slow browser only
//! makes the rounds longer.

use std::time::Duration;

use client::AskError;
use http::StatusCode;
use serde_json::{Value, json};

use super::chunks::{Writer, written_by};
use super::cursor::{self, Positions};
use super::list::sentence;
use super::listing::offsets_in;
use super::query::{COUNT_DEFAULT, Query};
use super::read::{Direction, Extent, Search};
use super::row::Detail;
use super::{markup, turns};
use crate::failure::Failure;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

/// Between two rounds, and a millisecond more for each partition: the brokers look at each of them.
const PAUSE: Duration = Duration::from_millis(250);
/// Proxies close a response that is silent for a minute.
const SILENCE_MAX: Duration = Duration::from_secs(10);

struct Tail {
    visit: Visit,
    query: Query,
    /// The partitions' offsets in the last round.
    extent: Extent,
    positions: Positions,
}

pub async fn follow(visit: &Visit) -> Outcome {
    let turn = turns::tail(visit)?;
    let query = Query::of_page(visit).await?;
    let extent = Extent::of(&visit.cluster, &query).await?;
    // A paused tail comes back with the offsets of its topic.
    extent.require_id(visit.query.get("topic-id"))?;
    let mut positions = extent.ends();
    if let Some(cursor) = visit.query.get("after") {
        positions.extend(cursor::decode(&extent.partitions, cursor)?);
    }
    let tail = Tail {
        visit: visit.clone(),
        query,
        extent,
        positions,
    };
    let events = written_by(|writer| async move {
        let _turn = turn;
        tail.run(&writer).await;
        Ok(())
    });
    Ok(Reply::Events(events.await?))
}

impl Tail {
    async fn run(mut self, writer: &Writer) {
        writer.send(": following\n\n").await;
        let (mut last_event, mut sent_at) = (Value::Null, reactor::now());
        loop {
            let event = match self.round().await {
                Ok(event) => event,
                Err(failure) if is_passing(&failure) => json!({"waiting": failure.message}),
                Err(failure) => {
                    let error = json!({"error": {"code": failure.code, "message": failure.message}});
                    return writer.send(format!("data: {error}\n\n")).await;
                }
            };
            if event != last_event || reactor::now().saturating_since(sent_at) > SILENCE_MAX {
                writer.send(format!("data: {event}\n\n")).await;
                (last_event, sent_at) = (event, reactor::now());
            }
            reactor::sleep(PAUSE + Duration::from_millis(self.extent.partitions.len() as u64)).await;
        }
    }

    /// The positions move only if the round succeeds, so a change of leader loses nothing.
    async fn round(&mut self) -> Result<Value, Failure> {
        if let Some(schemas) = &self.query.schemas {
            schemas.renew();
        }
        let extent = self.extent.again(&self.visit.cluster, &self.query).await?;
        if extent.topic.id != self.extent.topic.id {
            return Err(AskError::NoTopic {
                topic: extent.topic.name,
            }
            .into());
        }
        let added = extent.partitions.iter().skip(self.extent.partitions.len());
        self.positions.extend(added.map(|partition| (*partition, 0)));
        self.extent = extent;
        let new = self.extent.beyond(&self.positions, Direction::Forward);
        let (mut rows, mut skipped) = (String::new(), 0);
        if offsets_in(&new) > 0 {
            let search = Search {
                query: &self.query,
                extent: &self.extent,
                direction: Direction::Backward,
                count: COUNT_DEFAULT,
                detail: Detail::of_list(COUNT_DEFAULT, false),
            };
            let found = search.run(&self.visit, &new).await?;
            if let Some(failure) = found.failure {
                return Err(failure);
            }
            rows = markup::rows(&self.query, &found.rows).into_string();
            skipped = offsets_in(&found.unread) + found.damages.len() as u64;
        }
        for (partition, end) in self.extent.ends() {
            // A new leader may name a lower end for a moment.
            let position = self.positions.entry(partition).or_insert(end);
            *position = end.max(*position);
        }
        Ok(json!({
            "rows": rows,
            "skipped": skipped,
            "after": cursor::encode(&self.extent.partitions, &self.positions),
            "warning": self.query.matcher.decoding_warning().as_deref().map(sentence),
            "field_warning": self.query.matcher.field_warning().as_deref().map(sentence),
            "unseen": self.query.unseen(),
            "waiting": self.extent.require(|_| true).err().map(|error| error.to_string()),
        }))
    }
}

fn is_passing(failure: &Failure) -> bool {
    [StatusCode::SERVICE_UNAVAILABLE, StatusCode::TOO_MANY_REQUESTS].contains(&failure.status)
}
