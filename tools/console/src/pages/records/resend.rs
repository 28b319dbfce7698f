//! Sends a record again, edited or to another topic.
//!
//! The change reads the record once more, and takes from the form only the parts that differ. So the others keep their bytes,
//! whatever a browser or a schema would make of their text.

use std::cell::Cell;

use client::TransactionOutcome;
use engine::batch::Record;
use maud::{Html, html};
use operations::records::{Draft, Header, JsonRecord, Notation, header_lines, parse_header_lines};
use operations::schema::{DecodedRecord, Side};
use operations::{Choice, CommandLine, number};
use serde_json::Value;

use super::download::for_each_record;
use super::produce::{self, typed};
use super::single::Address;
use super::turns::{self, Purpose};
use crate::failure::Failure;
use crate::html::form::{self, Action};
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

/// The session keeps the record as part of its command. Four times the default of `max.message.bytes`.
const RECORD_BYTES_MAX: usize = 4 << 20;
/// A longer text makes a text area slow. Three of them fit into a form, also if the browser escapes each byte.
const TEXT_BYTES_MAX: usize = 200 << 10;
const HINT_OF_HEADERS: &str =
    r"One name=value on each line. Without =, the value is null. \n, \\ and \xNN are escapes.";

pub async fn show(visit: &Visit) -> Outcome {
    if !visit.rights.may_change {
        return Err(Failure::forbidden("this console is read-only for you"));
    }
    let address = Address::of(visit).await?;
    let parts = with_record(visit, &address, |record, decoded| {
        let [key, value] = decoded.texts();
        let headers = header_lines(record);
        Ok(html! {
            (part("Key", &Draft::of(record.key, key), 1))
            (part("Value", &Draft::of(record.value, value), 6))
            @if headers.len() > TEXT_BYTES_MAX {
                p.muted { "The headers are too large to edit, and are sent as they are." }
            } @else {
                (form::field("Headers", area("headers", &headers, 2), HINT_OF_HEADERS))
            }
        })
    });
    let parts = parts.await?;
    let (topic, partition, offset) = (&address.query.topic, address.partition, address.offset);
    let fields = html! {
        div.pair {
            (form::field("To topic", form::required("to", topic, ""), ""))
            (form::field("Partition", form::text("partition", "", "automatic"),
                &format!("Automatic: partition {partition} if the topic and the key stay, and otherwise by the key.")))
        }
        (parts)
        p.muted { "The new record gets the current time. Parts that you leave unchanged keep their bytes." }
    };
    let link = |path| address.query.record_link(path, partition, offset);
    let action = Action::new(
        "Send",
        link("record-resend").with("topic-id", address.extent.topic.id),
    );
    let produce = CommandLine::new("produce").operand(topic).flag("json");
    let command = format!("{} | {produce}", address.command());
    let body = html! { div.card.resend { (action.inline(visit, fields)) } };
    let page = Page::new(
        format!("Send a record of {topic} again"),
        command,
        Value::Null,
        body,
    )
    .summary(html! { "partition " (partition) " · offset " (offset) })
    .actions(html! { a.button href=(link("record")) { "Back to the record" } });
    Ok(page.into())
}

fn part(title: &str, draft: &Draft, rows: usize) -> Html {
    let name = title.to_ascii_lowercase();
    if draft.text.len() > TEXT_BYTES_MAX {
        return html! { p.muted { "The " (name) " is too large to edit, and is sent as it is." } };
    }
    let is_offered =
        |notation: &&Notation| **notation != Notation::Schema || draft.notation == Notation::Schema;
    let notations = Notation::ALL.iter().filter(is_offered).map(|notation| {
        let label = match notation {
            Notation::Schema => "JSON, by its schema",
            Notation::Escaped => r"text with \xNN",
            Notation::Text | Notation::Hex | Notation::Null => notation.word(),
        };
        (notation.word(), label)
    });
    html! {
        div.resend-part {
            (form::field(title, area(&name, &draft.text, rows), ""))
            label.notation { "Format" (form::select(&format!("{name}-format"), draft.notation.word(), notations)) }
        }
    }
}

fn area(name: &str, text: &str, rows_min: usize) -> Html {
    let rows = text.lines().count().max(text.len() / 100).clamp(rows_min, 20);
    // A browser drops the first line feed of a text area.
    html! { textarea name=(name) rows=(rows) spellcheck="false" { "\n" (text) } }
}

/// A field that the form lacks counts as unchanged.
pub async fn write(visit: &Visit) -> Outcome {
    if !visit.rights.may_read_records {
        return Err(Failure::forbidden(
            "this account of the console cannot read records",
        ));
    }
    let address = Address::of(visit).await?;
    address.extent.require_id(visit.query.get("topic-id"))?;
    let edited = with_record(visit, &address, |record, decoded| {
        let [key, value] = decoded.texts();
        let unchanged = || {
            record
                .headers
                .iter()
                .map(|header| Header::new(header.key.to_vec(), header.value.map(<[u8]>::to_vec)))
        };
        let edited = JsonRecord {
            key: edited(visit, &address, record, Side::Key, key)?,
            value: edited(visit, &address, record, Side::Value, value)?,
            headers: match typed(&visit.form, "headers").filter(|text| *text != header_lines(record)) {
                Some(text) => parse_header_lines(&text).map_err(Failure::usage)?,
                None => unchanged().collect(),
            },
            ..JsonRecord::default()
        };
        Ok((edited.key.as_deref() == record.key, edited))
    });
    let (has_same_key, record) = edited.await?;
    let to = visit
        .form
        .get("to")
        .map_or(address.query.topic.as_str(), str::trim);
    let topic = visit.cluster.topic(to).await?;
    // Clients differ in where they put a key, and the records of a key belong together.
    let own = (has_same_key && to == address.query.topic).then_some(address.partition);
    let partition = visit.form.number("partition")?.or(own);
    let command = produce::command(&topic, partition);
    produce::deliver(visit, topic, partition, &record, &record.content(), command).await
}

fn edited(
    visit: &Visit,
    address: &Address,
    record: &Record<'_>,
    side: Side,
    json: Option<&[u8]>,
) -> Result<Option<Vec<u8>>, Failure> {
    let (name, bytes) = (side.word(), side.of(record));
    let shown = Draft::of(bytes, json);
    let notation = match visit.form.get(&format!("{name}-format")) {
        None => shown.notation,
        Some(word) => *Notation::ALL
            .iter()
            .find(|known| known.word() == word)
            .ok_or_else(|| {
                Failure::usage(format!(
                    "invalid format \"{word}\": expected schema, text, escaped, hex or null"
                ))
            })?,
    };
    let text = typed(&visit.form, name).unwrap_or_else(|| match notation {
        Notation::Null => String::new(),
        _ => shown.text.clone(),
    });
    let draft = Draft { notation, text };
    if draft == shown {
        return Ok(bytes.map(<[u8]>::to_vec));
    }
    let encode = |json: &str| match &address.query.schemas {
        Some(schemas) => schemas.encode_like(record, side, json),
        None => Err("cannot be encoded: the schema registry is off".to_owned()),
    };
    draft
        .bytes(encode)
        .map_err(|why| Failure::usage(format!("the {name} {why}")))
}

/// Reads the record as the user, with its schemas.
async fn with_record<T>(
    visit: &Visit,
    address: &Address,
    take: impl Fn(&Record<'_>, &DecodedRecord) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let _turn = turns::search(visit).await?;
    let outcome = Cell::new(Err(address.not_found()));
    let read = async |_, transaction_outcome: TransactionOutcome, record: &Record<'_>| {
        if let Some(mark) = transaction_outcome.mark() {
            let why = format!("the record's transaction is {mark}: only committed records are sent again");
            return outcome.set(Err(Failure::usage(why)));
        }
        // An empty header takes no bytes in the record, and some in memory.
        let of_headers = record
            .headers
            .iter()
            .flat_map(|header| [Some(header.key), header.value]);
        let parts = [record.key, record.value].into_iter().chain(of_headers);
        let weight: usize = parts.map(|bytes| bytes.map_or(0, <[u8]>::len) + 32).sum();
        outcome.set(match weight <= RECORD_BYTES_MAX {
            true => take(record, &address.query.decoded(record).await),
            false => Err(Failure::usage(format!(
                "the console sends records of up to {} again: use {} | ringlog produce TOPIC --json",
                number::bytes(RECORD_BYTES_MAX as u64),
                address.command()
            ))),
        });
    };
    for_each_record(address.scan(visit, Purpose::View), &address.query, None, read).await?;
    outcome.into_inner()
}
