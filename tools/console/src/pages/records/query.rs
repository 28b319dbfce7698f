//! A user's query for records: the fields of the address, and the equivalent command.

use std::rc::Rc;

use client::Isolation;
use engine::batch::Record;
use operations::CommandLine;
use operations::records::{
    Case, FieldFilter, FieldPath, Matcher, OffsetTarget, TextSearch, parse_offset_target, parse_paths,
    parse_start,
};
use operations::schema::DecodedRecord;

use super::decode::Decoder;
use super::schemas::Schemas;
use crate::failure::Failure;
use crate::fields::Fields;
use crate::link::Link;
use crate::pages::mirrors::marks;
use crate::visit::Visit;

pub const COUNT_DEFAULT: usize = 50;
pub const COUNT_MAX: usize = 500;
/// More columns would be too narrow to read.
const COLUMNS_MAX: usize = 8;

/// The fields of the filter that no record has had in the earlier requests of a search.
const UNSEEN: &str = "unseen";

/// The fields that all links of a view keep.
const KEPT: [&str; 13] = [
    "topic",
    "partition",
    "key",
    "text",
    "ignore-case",
    "filter",
    "from",
    "until",
    "columns",
    "committed",
    "count",
    "key-as",
    "value-as",
];

#[derive(Clone)]
pub struct Query {
    fields: Fields,
    pub topic: String,
    pub partition: Option<i32>,
    pub matcher: Matcher,
    /// `None`: the newest records come first.
    pub from: Option<OffsetTarget>,
    /// From is `-N`: the query finds only the newest `count` records, so it has one page.
    pub is_last: bool,
    /// The record at this position is left out.
    pub until: Option<OffsetTarget>,
    /// Fields that the list shows in place of the value.
    pub columns: Vec<FieldPath>,
    pub isolation: Isolation,
    /// Records on one page.
    pub count: usize,
    /// `None`: by the schema of each record, or else a guess.
    pub key_as: Option<Decoder>,
    pub value_as: Option<Decoder>,
    /// `None`: the registry is off.
    pub schemas: Option<Rc<Schemas>>,
    /// Whether the rows offer to send their records again.
    pub may_resend: bool,
    /// The link of a read-only mirror. Only [`Query::of_page`] looks it up.
    pub mirror_link: Option<String>,
}

impl Query {
    pub fn of(visit: &Visit) -> Result<Query, Failure> {
        let fields = &visit.query;
        let count = fields.number("count")?.unwrap_or(COUNT_DEFAULT);
        let from = fields.get("from").map(start).transpose()?;
        let is_last = matches!(from, Some(OffsetTarget::Last(_)));
        let (from, count) = match from {
            Some(OffsetTarget::Last(count)) => (None, count as usize),
            Some(OffsetTarget::Latest) => (None, count),
            from => (from, count),
        };
        let decoder = |name| fields.get(name).map(Decoder::named).transpose();
        let case = if fields.has("ignore-case") {
            Case::Ignore
        } else {
            Case::Match
        };
        let query = Query {
            topic: fields.required("topic")?.to_owned(),
            partition: fields.number("partition")?,
            matcher: Matcher::new(
                fields.get("key"),
                fields.get("text").map(|text| TextSearch::as_shown(text, case)),
                Vec::from_iter(filter(fields)?),
            ),
            from,
            is_last,
            until: fields.get("until").map(end).transpose()?,
            columns: columns(fields)?,
            isolation: match fields.has("committed") {
                true => Isolation::ReadCommitted,
                false => Isolation::ReadUncommitted,
            },
            count: count.clamp(1, COUNT_MAX),
            key_as: decoder("key-as")?,
            value_as: decoder("value-as")?,
            schemas: Schemas::of(visit, fields.required("topic")?).map(Rc::new),
            may_resend: visit.rights.may_change,
            mirror_link: None,
            fields: fields.clone(),
        };
        if fields.exact(UNSEEN).is_some() {
            query.matcher.resume(&fields.all(UNSEEN));
        }
        Ok(query)
    }

    /// Like [`Query::of`], for a page that shows records. Those of a mirror offer no writes.
    pub async fn of_page(visit: &Visit) -> Result<Query, Failure> {
        let mut query = Query::of(visit)?;
        query.mirror_link = marks::link_of(visit, &query.topic).await;
        query.may_resend &= query.mirror_link.is_none();
        Ok(query)
    }

    /// A field as the user has typed it.
    pub fn typed(&self, name: &str) -> &str {
        self.fields.get(name).unwrap_or_default()
    }

    pub fn is_search(&self) -> bool {
        !self.matcher.takes_all()
    }

    /// The key and the value by their schemas, if they have any.
    pub async fn decoded(&self, record: &Record<'_>) -> DecodedRecord {
        let Some(schemas) = &self.schemas else {
            return DecodedRecord::default();
        };
        schemas.load(record).await;
        schemas.decode(record)
    }

    pub fn ignores_case(&self) -> bool {
        ignores_case(&self.fields)
    }

    /// A link that sends this query to the route `path`, without a cursor.
    pub fn link(&self, path: &'static str) -> Link {
        self.link_with(path, &KEPT)
    }

    /// Adds to the link of a further request what the warning of a missing field must remember.
    pub fn resumed(&self, link: Link) -> Link {
        self.unseen()
            .iter()
            .fold(link, |link, name| link.and(UNSEEN, name))
    }

    /// The values of [`UNSEEN`]. An empty one says that records have been read, and had all fields.
    pub fn unseen(&self) -> Vec<String> {
        match self.matcher.unseen_fields().filter(|_| self.fields.has("filter")) {
            Some(names) if names.is_empty() => vec![String::new()],
            names => names.unwrap_or_default(),
        }
    }

    /// The link of one record, with the chosen decoders.
    pub fn record_link(&self, path: &'static str, partition: i32, offset: i64) -> Link {
        let link = self.link_with(path, &["topic", "key-as", "value-as"]);
        link.with("partition", partition).with("offset", offset)
    }

    fn link_with(&self, path: &'static str, names: &[&str]) -> Link {
        let given = names
            .iter()
            .filter_map(|name| Some((name, self.fields.get(name)?)));
        given.fold(Link::to(path), |link, (name, value)| link.with(name, value))
    }

    /// The command with the filters, and without `--from` and `--until`.
    pub fn command(&self) -> CommandLine {
        let is_committed = self.isolation == Isolation::ReadCommitted;
        CommandLine::new("consume")
            .operand(&self.topic)
            .options("key", self.fields.get("key"))
            .options("search", self.fields.get("text"))
            .flag_if(!self.ignores_case(), "match-case")
            .options(
                "filter",
                self.fields.get("filter").filter(|text| !text.trim().is_empty()),
            )
            .options("isolation-level", is_committed.then_some("read_committed"))
    }

    /// The command that prints all that the query finds.
    pub fn command_for_all(&self) -> CommandLine {
        let from = self.from.map(|_| self.typed("from").trim());
        let command = self.command().options("partition", self.partition);
        let until = self.fields.get("until").map(str::trim);
        command
            .options("from", from)
            .options("until", until)
            .flag("to-end")
    }
}

/// Without a text, this is the default of the form.
pub fn ignores_case(fields: &Fields) -> bool {
    fields.has("ignore-case") || !fields.has("text")
}

fn filter(fields: &Fields) -> Result<Option<FieldFilter>, Failure> {
    let parsed = match fields.all("filter")[..] {
        [] => return Ok(None),
        [text] if text.trim().is_empty() => return Ok(None),
        [text] => text.parse(),
        // Links and the form carry one value of each field, so a second filter would be lost on the way.
        _ => Err("write all conditions into one field".to_owned()),
    };
    parsed
        .map(Some)
        .map_err(|why| Failure::usage(format!("invalid filter: {why}")))
}

fn columns(fields: &Fields) -> Result<Vec<FieldPath>, Failure> {
    parse_paths(fields.get("columns").unwrap_or_default(), COLUMNS_MAX)
        .map_err(|why| Failure::usage(format!("invalid columns: {why}")))
}

fn start(text: &str) -> Result<OffsetTarget, Failure> {
    let why = match parse_start(text.trim()) {
        Ok(OffsetTarget::Last(count)) if !(1..=COUNT_MAX as u64).contains(&count) => {
            format!("a page has 1 to {COUNT_MAX} records; for more, give an offset or a time")
        }
        Ok(start) => return Ok(start),
        Err(why) => why,
    };
    Err(Failure::usage(format!("invalid start \"{text}\": {why}")))
}

fn end(text: &str) -> Result<OffsetTarget, Failure> {
    let why = match parse_offset_target(text.trim()) {
        Ok(OffsetTarget::Last(_)) => "only From takes a number of records".to_owned(),
        Ok(end) => return Ok(end),
        Err(why) => why,
    };
    Err(Failure::usage(format!("invalid end \"{text}\": {why}")))
}
