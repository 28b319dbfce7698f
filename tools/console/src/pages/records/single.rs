//! The page of one record.

use maud::html;
use operations::CommandLine;
use operations::records::Ranges;

use super::markup::{self, Setting};
use super::query::Query;
use super::read::{Connections, Direction, Extent, Scan, Search};
use super::row::Detail;
use super::turns::Purpose;
use crate::failure::Failure;
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

/// The record that an address names.
pub struct Address {
    pub query: Query,
    pub extent: Extent,
    pub partition: i32,
    pub offset: i64,
}

impl Address {
    pub async fn of(visit: &Visit) -> Result<Address, Failure> {
        let query = Query::of_page(visit).await?;
        let place = query.partition.zip(visit.query.number("offset")?);
        let (partition, offset) =
            place.ok_or_else(|| Failure::usage("a record needs a partition and an offset"))?;
        let extent = Extent::of(&visit.cluster, &query).await?;
        extent.require(|_| true)?;
        Ok(Address {
            query,
            extent,
            partition,
            offset,
        })
    }

    /// Empty if the log does not have the offset.
    pub fn ranges(&self) -> Ranges {
        let offsets = self.offset..self.offset.saturating_add(1);
        self.extent.within(&Ranges([(self.partition, offsets)].into()))
    }

    pub fn scan(&self, visit: &Visit, purpose: Purpose) -> Scan {
        Scan::new(
            Connections::of(visit),
            purpose,
            &self.extent,
            &self.ranges(),
            Direction::Forward,
        )
    }

    /// The command that prints the record.
    pub fn command(&self) -> CommandLine {
        CommandLine::new("consume")
            .operand(&self.query.topic)
            .option("partition", self.partition)
            .option("from", self.offset)
            .option("count", 1)
            .flag("json")
    }

    pub fn not_found(&self) -> Failure {
        let reason = match self.extent.logs.get(&self.partition) {
            Some(log) if self.offset < log.start => {
                format!("the partition now begins at offset {}", log.start)
            }
            Some(log) if self.offset >= log.end => format!("the partition ends before offset {}", log.end),
            _ => "compaction has removed it, or the offset is that of a transaction's marker".to_owned(),
        };
        let (topic, partition, offset) = (&self.query.topic, self.partition, self.offset);
        Failure::not_found(format!(
            "{topic}-{partition} has no record at offset {offset}: {reason}"
        ))
    }
}

pub async fn show(visit: &Visit) -> Outcome {
    let address = Address::of(visit).await?;
    let query = &address.query;
    let search = Search {
        query,
        extent: &address.extent,
        direction: Direction::Forward,
        count: 1,
        detail: Detail::of_one(visit.wants_json),
    };
    let mut found = search.run(visit, &address.ranges()).await?;
    let Some(mut row) = found.rows.pop() else {
        return Err(found
            .failure
            .or(found.damages.pop())
            .unwrap_or_else(|| address.not_found()));
    };
    let body = html! { div.card { (markup::whole(query, &row, Setting::Alone)) } };
    let summary = html! {
        "partition " (row.partition) " · offset " (row.offset) " · " (markup::time(&row))
        " " (crate::html::zone()) " " (markup::transaction_badge(row.transaction_outcome))
    };
    let actions = html! {
        a.button href=(markup::json_link(query, &row)) { "Download as JSON" }
        a.button href=(Link::records(&query.topic)) { "All records" }
        @if query.may_resend && row.transaction_outcome.mark().is_none() {
            a.button.primary href=(query.record_link("record-resend", row.partition, row.offset)) { "Send again" }
        }
    };
    let page = Page::new(&query.topic, address.command(), row.json.take(), body);
    Ok(page.summary(summary).actions(actions).into())
}
