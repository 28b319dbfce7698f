//! One page of records, and its place in the topic.

use operations::records::Ranges;

use super::cursor::{self, Positions};
use super::query::Query;
use super::read::{Direction, Extent, Found, Search};
use super::row::Detail;
use crate::failure::Failure;
use crate::link::Link;
use crate::visit::Visit;

pub struct Listing {
    pub extent: Extent,
    pub direction: Direction,
    /// The rows that were found, in the order of the page.
    pub found: Found,
    /// Rows that the script shows already, from earlier requests of the same search.
    pub earlier_rows: usize,
    /// Offsets in all that the search has to read.
    pub total: u64,
    /// The page lies between these positions.
    low: Positions,
    high: Positions,
}

impl Listing {
    pub async fn of(visit: &Visit, query: &Query) -> Result<Listing, Failure> {
        let mut extent = Extent::at_a_glance(&visit.cluster, query).await?;
        extent.apply_end(&visit.cluster, query).await?;
        let (direction, cursor) = match (visit.query.get("before"), visit.query.get("after")) {
            (Some(cursor), _) => (Direction::Backward, Some(cursor)),
            (None, None) if query.from.is_none() => (Direction::Backward, None),
            (None, cursor) => (Direction::Forward, cursor),
        };
        let mut begin = match query.from {
            Some(target) => extent.locate(&visit.cluster, target).await?,
            None => extent.ends(),
        };
        let total = match direction {
            Direction::Forward if query.from.is_some() => offsets_in(&extent.beyond(&begin, direction)),
            _ => offsets_in(&extent.beyond(&extent.ends(), Direction::Backward)),
        };
        if let Some(cursor) = cursor {
            begin.extend(cursor::decode(&extent.partitions, cursor)?);
        }
        let earlier_rows = visit.query.number("found")?.unwrap_or(0).min(query.count - 1);
        let search = Search {
            query,
            extent: &extent,
            direction,
            count: query.count - earlier_rows,
            detail: Detail::of_list(query.count, visit.wants_json),
        };
        let mut found = search.run(visit, &extent.beyond(&begin, direction)).await?;
        let mut reached = begin.clone();
        reached.extend(found.unread.0.iter().map(|(partition, unread)| match direction {
            Direction::Forward => (*partition, unread.start),
            Direction::Backward => (*partition, unread.end),
        }));
        let (low, high) = match direction {
            Direction::Forward => (begin, reached),
            Direction::Backward => (reached, begin),
        };
        if direction != order(query) {
            found.rows.reverse();
        }
        Ok(Listing {
            extent,
            direction,
            found,
            earlier_rows,
            total,
            low,
            high,
        })
    }

    pub fn row_count(&self) -> usize {
        self.earlier_rows + self.found.rows.len()
    }

    /// Offsets that this search and the pages before it have passed.
    pub fn read(&self) -> u64 {
        self.total.saturating_sub(offsets_in(&self.found.unread))
    }

    /// The next page in this direction, unless the topic ends there.
    pub fn neighbour(&self, query: &Query, direction: Direction) -> Option<Link> {
        let (field, positions) = match direction {
            Direction::Forward => ("after", &self.high),
            Direction::Backward => ("before", &self.low),
        };
        let has_all = query.is_last && self.row_count() >= query.count;
        let has_more = !has_all && offsets_in(&self.extent.beyond(positions, direction)) > 0;
        has_more.then(|| {
            query
                .link("records")
                .with(field, cursor::encode(&self.extent.partitions, positions))
        })
    }

    /// The request that goes on with a search whose page is not full yet.
    pub fn continuation(&self, query: &Query) -> Option<Link> {
        let is_unfinished = !self.found.is_complete && self.row_count() < query.count;
        let link = self.neighbour(query, self.direction).filter(|_| is_unfinished);
        link.map(|link| query.resumed(link))
    }

    /// The events of the records that come after this page.
    pub fn tail(&self, query: &Query) -> Link {
        query
            .resumed(query.link("records-tail"))
            .with("topic-id", self.extent.topic.id)
            .with("after", cursor::encode(&self.extent.partitions, &self.high))
    }

    /// From the first to the last row of each partition.
    pub fn ranges(&self) -> Ranges {
        let mut ranges = Ranges::default();
        for row in &self.found.rows {
            let offsets = ranges.0.entry(row.partition).or_insert(row.offset..row.offset);
            *offsets = offsets.start.min(row.offset)..offsets.end.max(row.offset + 1);
        }
        ranges
    }
}

/// The order of the rows on each page of a query.
pub fn order(query: &Query) -> Direction {
    match query.from {
        Some(_) => Direction::Forward,
        None => Direction::Backward,
    }
}

/// Offsets are no count of records: markers take some, and compaction leaves gaps.
pub fn offsets_in(ranges: &Ranges) -> u64 {
    let lengths = ranges
        .0
        .values()
        .map(|offsets| offsets.end.abs_diff(offsets.start));
    lengths.fold(0, u64::saturating_add)
}
