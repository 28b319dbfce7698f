//! The answer to the [question](crate::activity::Question) about connected clients.
//!
//! Each broker groups, sorts and limits its own rows, and the tool applies the same rule to the rows of all brokers.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use types::LeanSort;

/// Rows in one answer, with about 200 bytes each.
pub const ROWS_MAX: usize = 10_000;
/// Clients choose their names, and a client id may have 32 kB.
pub const NAME_BYTES_MAX: usize = 255;
/// Bounds the work for each connection. Further words of a search are ignored.
const WORDS_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Selection {
    pub by: Grouping,
    /// Each of its words must occur in a text of the row, in any case.
    pub search: String,
    pub order: Order,
    pub limit: usize,
    /// Only counts the connections that brokers have opened for themselves.
    pub hides_internal: bool,
}

/// The connections that one row sums up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Grouping {
    Connection,
    /// Connections with the same principal, client id, software and IP address.
    #[default]
    Client,
    /// Connections with the same software name and version.
    Software,
}

/// The largest number comes first, and names ascend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    #[default]
    BytesIn,
    BytesOut,
    Connections,
    Name,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientList {
    pub rows: Vec<ClientRow>,
    /// Connections that match the search, and whose rows are beyond the limit.
    pub omitted_count: u64,
    /// Connections that match the search, and that [`Selection::hides_internal`] has left out.
    pub internal_count: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientRow {
    pub who: Identity,
    pub connection_count: u64,
    /// Bytes a second that the brokers have recently received from the client.
    pub bytes_in: u64,
    pub bytes_out: u64,
    /// The age of the oldest connection.
    pub age_ms: u64,
}

/// A text is empty if the client has not sent it, or if the grouping ignores it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Identity {
    pub principal: String,
    pub client_id: String,
    pub software: String,
    pub version: String,
    /// Only a single connection has a port, a listener and a broker.
    pub address: String,
    pub listener: String,
    pub broker: Option<i32>,
}

impl Selection {
    /// Removes the rows that the search does not find.
    pub fn search(&self, rows: &mut Vec<ClientRow>) {
        let search = self.search.to_lowercase();
        let words = Vec::from_iter(search.split_whitespace().take(WORDS_MAX));
        if words.is_empty() {
            return;
        }
        rows.retain(|ClientRow { who, .. }| {
            let texts = [
                &who.principal,
                &who.client_id,
                &who.software,
                &who.version,
                &who.address,
                &who.listener,
            ];
            let text = texts.map(String::as_str).join(" ").to_lowercase();
            words.iter().all(|word| text.contains(word))
        });
    }

    /// Sums up the rows of each identity, sorts them, and applies the limit.
    pub fn reduce(&self, list: &mut ClientList) {
        let rows = &mut list.rows;
        rows.lean_sort_by(|one, other| one.who.cmp(&other.who));
        rows.dedup_by(|next, sum| {
            let is_same = self.by != Grouping::Connection && next.who == sum.who;
            if is_same {
                sum.connection_count = sum.connection_count.saturating_add(next.connection_count);
                sum.bytes_in = sum.bytes_in.saturating_add(next.bytes_in);
                sum.bytes_out = sum.bytes_out.saturating_add(next.bytes_out);
                sum.age_ms = sum.age_ms.max(next.age_ms);
            }
            is_same
        });
        rows.lean_sort_by_key(|row| {
            Reverse(match self.order {
                Order::BytesIn => row.bytes_in,
                Order::BytesOut => row.bytes_out,
                Order::Connections => row.connection_count,
                Order::Name => 0,
            })
        });
        let omitted = rows.drain(self.limit.min(ROWS_MAX).min(rows.len())..);
        let counts = omitted.map(|row| row.connection_count);
        list.omitted_count = counts.fold(list.omitted_count, u64::saturating_add);
    }

    /// The question for one of several brokers. A client that is small on each broker may be the largest in the sum, so they send all
    /// the sums that they can.
    pub fn for_broker(&self) -> Selection {
        let limit = match self.by {
            Grouping::Connection => self.limit,
            Grouping::Client | Grouping::Software => ROWS_MAX,
        };
        Selection {
            limit,
            ..self.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(rows: &[(&str, u64)]) -> ClientList {
        let row = |&(client_id, bytes_in): &(&str, u64)| ClientRow {
            who: Identity {
                client_id: client_id.to_owned(),
                ..Identity::default()
            },
            connection_count: 1,
            bytes_in,
            ..ClientRow::default()
        };
        ClientList {
            rows: rows.iter().map(row).collect(),
            ..ClientList::default()
        }
    }

    /// Breaks in production: the client that writes most is missing, because its connections are spread over the brokers.
    #[test]
    fn the_largest_sum_of_all_brokers_comes_first() {
        let first = |by| {
            let (selection, mut all) = (
                Selection {
                    by,
                    limit: 1,
                    ..Selection::default()
                },
                ClientList::default(),
            );
            for mut part in [list(&[("a", 5), ("spread", 4)]), list(&[("spread", 4), ("b", 6)])] {
                selection.for_broker().reduce(&mut part);
                all.rows.extend(part.rows);
                all.omitted_count += part.omitted_count;
            }
            selection.reduce(&mut all);
            let row = all.rows.pop().unwrap();
            (
                row.who.client_id,
                row.bytes_in,
                row.connection_count,
                all.omitted_count,
            )
        };
        assert_eq!(first(Grouping::Client), ("spread".to_owned(), 8, 2, 2));
        assert_eq!(first(Grouping::Connection), ("b".to_owned(), 6, 1, 3));
    }

    /// Breaks in production: a question without a limit makes a broker build an answer of any size.
    #[test]
    fn an_answer_is_bounded() {
        let mut all = list(&vec![("a", 1); ROWS_MAX + 3]);
        Selection {
            by: Grouping::Connection,
            limit: usize::MAX,
            ..Selection::default()
        }
        .reduce(&mut all);
        assert_eq!((all.rows.len(), all.omitted_count), (ROWS_MAX, 3));
    }

    /// Breaks in production: a search misses a client that is spelled with capitals, or a second word widens it.
    #[test]
    fn a_search_needs_each_word_in_any_case() {
        let mut rows = list(&[("Billing-1", 0), ("billing-2", 0), ("audit-1", 0)]).rows;
        Selection {
            search: " bILL  -1".to_owned(),
            ..Selection::default()
        }
        .search(&mut rows);
        assert_eq!(rows, list(&[("Billing-1", 0)]).rows);
    }
}
