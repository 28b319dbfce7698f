//! Reports the connected clients: as the rows of [`net::client_list`], and as a metric of their software.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::rc::Rc;

use bytes::Bytes;
use net::activity;
use net::client_list::{ClientList, ClientRow, Grouping, Identity, NAME_BYTES_MAX, Selection};
use net::connection::ConnectionContext;
use node::cluster::connection_pool::BROKER_CLIENT_ID;
use node::metrics::Snapshot;
use shard::{Shard, ShardGone, TimeSlice};
use types::{ErrorCode, LeanSort};

use super::exclusive::Exclusive;

/// Series of the metric. Clients choose their software's name, and a real cluster has a few dozen.
const SOFTWARE_SERIES_MAX: usize = 100;
/// Kafka's label for a client that has not named its software.
const UNKNOWN: &str = "unknown";
/// No client can use this name: ApiVersions rejects its brackets.
const OTHER: &str = "(other)";

static LISTING: Exclusive = Exclusive::new();

/// The shards only copy their connections' facts. A helper thread searches, sorts and encodes them.
pub(super) async fn answer(
    shard: &Rc<Shard>,
    selection: Selection,
) -> Result<Result<Bytes, ErrorCode>, ShardGone> {
    let turn = match LISTING.turn().await {
        Ok(turn) => turn,
        Err(code) => return Ok(Err(code)),
    };
    let by = selection.by;
    let of_shards = shard.everywhere(move |shard| rows(shard, by)).await?;
    let encoded = reactor::background_low_priority(move || {
        let _turn = turn;
        let (mut list, mut hidden) = (ClientList::default(), Vec::new());
        for (row, is_internal) in of_shards.into_iter().flatten() {
            match is_internal && selection.hides_internal {
                true => hidden.push(row),
                false => list.rows.push(row),
            }
        }
        selection.search(&mut hidden);
        list.internal_count = hidden.len() as u64;
        selection.search(&mut list.rows);
        selection.reduce(&mut list);
        activity::encode(&list)
    });
    Ok(Ok(encoded.await))
}

/// A row for each connection, and whether it [is internal](is_internal).
async fn rows(shard: Rc<Shard>, by: Grouping) -> Vec<(ClientRow, bool)> {
    let (mut rows, mut slice) = (Vec::new(), TimeSlice::begin());
    for connection in connections(&shard) {
        slice.pause_if_over().await;
        let now = reactor::now();
        let row = ClientRow {
            who: identity(&connection, by, shard.node.id.0),
            connection_count: 1,
            bytes_in: connection.received.bytes_per_second(now),
            bytes_out: connection.sent.bytes_per_second(now),
            age_ms: connection.received.age(now).as_millis() as u64,
        };
        rows.push((row, is_internal(&shard, &connection)));
    }
    rows
}

/// Whether a broker has opened the connection for itself. Where brokers must prove that, no client can hide behind their client id.
fn is_internal(shard: &Shard, connection: &ConnectionContext) -> bool {
    connection.principal.borrow().is_member()
        || (!shard.node.secret.is_required() && connection.client_id.borrow().starts_with(BROKER_CLIENT_ID))
}

fn connections(shard: &Shard) -> Vec<Rc<ConnectionContext>> {
    shard.clients().map(|all| all.contexts()).unwrap_or_default()
}

fn identity(connection: &ConnectionContext, by: Grouping, broker: i32) -> Identity {
    let (mut who, peer) = (Identity::default(), connection.peer.get());
    (who.software, who.version) = software(connection).unwrap_or_default();
    if by != Grouping::Software {
        who.principal = shortened(&connection.principal.borrow().to_string());
        who.client_id = shortened(&connection.client_id.borrow());
    }
    match by {
        Grouping::Software => {}
        Grouping::Client => who.address = peer.ip().to_string(),
        Grouping::Connection => {
            who.address = peer.to_string();
            who.listener = connection.listener.to_string();
            who.broker = Some(broker);
        }
    }
    who
}

fn software(connection: &ConnectionContext) -> Option<(String, String)> {
    let software = connection.client_software.borrow();
    software
        .as_ref()
        .map(|(name, version)| (shortened(name), shortened(version)))
}

fn shortened(name: &str) -> String {
    let is_cut = |end: &usize| name.is_char_boundary(*end);
    let end = (0..=NAME_BYTES_MAX.min(name.len())).rev().find(is_cut);
    name[..end.unwrap_or(0)].to_owned()
}

/// Open connections, by the name and the version of their software.
#[derive(Debug, Default)]
pub struct SoftwareCounts(BTreeMap<(String, String), u64>);

impl SoftwareCounts {
    pub async fn of(shard: &Shard) -> SoftwareCounts {
        let (mut counts, mut slice) = (SoftwareCounts::default(), TimeSlice::begin());
        for connection in connections(shard) {
            slice.pause_if_over().await;
            let key = software(&connection).unwrap_or_else(|| (UNKNOWN.to_owned(), UNKNOWN.to_owned()));
            *counts.0.entry(key).or_default() += 1;
        }
        counts
    }

    pub fn merge(&mut self, other: SoftwareCounts) {
        for (key, count) in other.0 {
            *self.0.entry(key).or_default() += count;
        }
    }

    /// The rarest kinds share one series, so the sum stays the number of connections.
    pub fn collect(self, out: &mut Snapshot) {
        let mut counts = Vec::from_iter(self.0);
        counts.lean_sort_by_key(|(_, count)| Reverse(*count));
        for (rank, ((name, version), count)) in counts.iter().enumerate() {
            let (name, version) = match rank < SOFTWARE_SERIES_MAX {
                true => (name.as_str(), version.as_str()),
                false => (OTHER, OTHER),
            };
            out.gauge(
                "client_connections",
                "Open connections, by the software that their clients name.",
                &[("software", name), ("version", version)],
                *count as f64,
            );
        }
    }
}
