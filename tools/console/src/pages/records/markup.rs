//! How a record looks: its line in a list, and all that is known of it.

use client::TransactionOutcome;
use engine::batch::{Codec, TimestampType};
use maud::{Html, html};
use operations::number;
use operations::records::Ranges;

use super::decode::{self, Decoder, decode};
use super::query::Query;
use super::row::{BySchema, Excerpt, Row};
use crate::html::{self, Tone};
use crate::link::Link;

/// A larger text is better downloaded: it would stall the program into which it is pasted.
const COPIED_BYTES_MAX: usize = 4 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setting {
    InList,
    Alone,
}

/// The headings of the rows' columns.
pub fn headings(query: &Query) -> Html {
    html! {
        div.record-line.record-headings aria-hidden="true" {
            span.time { "Time (" (html::zone()) ")" } span.partition { "Partition" } span.offset { "Offset" }
            span.key { "Key" }
            @if query.columns.is_empty() {
                span.value { "Value" }
            } @else {
                span.value.cells { @for path in &query.columns { span { (decode::line(&path.name())) } } }
            }
            span.size { "Size" }
        }
    }
}

pub fn rows(query: &Query, rows: &[Row]) -> Html {
    html! { @for row in rows { (self::row(query, row)) } }
}

fn row(query: &Query, row: &Row) -> Html {
    let line = |excerpt: &Option<Excerpt>, decoder| match excerpt {
        Some(excerpt) if excerpt.has_content() => decode(excerpt, decoder).line(),
        _ => absent(excerpt.as_ref()),
    };
    // A record with none of the fields, such as a tombstone, shows its value.
    let has_cells = row.cells.iter().any(Option::is_some);
    html! {
        details.record.aborted[row.transaction_outcome == TransactionOutcome::Aborted] {
            summary.record-line {
                span.time { (time(row)) }
                span.partition { (row.partition) }
                span.offset { (row.offset) }
                span.key { (line(&row.key, query.key_as)) }
                span.value.cells[has_cells] {
                    @if !has_cells { (transaction_badge(row.transaction_outcome)) }
                    @match &row.hit {
                        _ if has_cells => {
                            @for (at, cell) in row.cells.iter().enumerate() {
                                span {
                                    @if at == 0 { (transaction_badge(row.transaction_outcome)) }
                                    @if cell.is_some() { (line(cell, None)) } @else { (html::none()) }
                                }
                            }
                        }
                        Some(hit) => {
                            @if !hit.is_at_start { "…" }
                            (decode::line(&hit.before)) mark { (decode::line(&hit.text)) } (decode::line(&hit.after))
                        }
                        None => (line(&row.value, query.value_as)),
                    }
                }
                span.size { (bytes(row.size_bytes)) }
            }
            (whole(query, row, Setting::InList))
        }
    }
}

pub fn whole(query: &Query, row: &Row, setting: Setting) -> Html {
    let link = |path| query.record_link(path, row.partition, row.offset);
    let field = |title: &str, excerpt: &Option<Excerpt>, decoder: Option<Decoder>| {
        let name = title.to_ascii_lowercase();
        let download = link("record-download").with("part", &name);
        let choice = format!("{name}-as");
        let content = excerpt.as_ref().filter(|excerpt| excerpt.has_content());
        let can_decode = content.is_some_and(|excerpt| excerpt.decoded().is_some());
        let is_by_schema = can_decode && decoder.is_none();
        let whole = if is_by_schema {
            download.clone().with("decode", 1)
        } else {
            download.clone()
        };
        let decoded = content.map(|excerpt| (excerpt, decode(excerpt, decoder)));
        html! {
            div class={ "record-part of-" (name) } {
                header {
                    h3 { (title) }
                    @if let Some((excerpt, decoded)) = &decoded {
                        span.muted {
                            (bytes(excerpt.size_bytes)) " · " (decoded.decoder().label())
                            @if !decoded.remark.is_empty() { ", " (decoded.remark) }
                            @if let Some(by_schema) = &excerpt.by_schema { " · " (schema(by_schema, &format!("{}-{name}", query.topic))) }
                        }
                        nav aria-label={ "Formats of the " (name) } {
                            @if can_decode && !is_by_schema { a href=(link("record").without(&choice)) { "by its schema" } }
                            @for other in Decoder::ALL.into_iter().filter(|other| *other != decoded.decoder()) {
                                a href=(link("record").with(&choice, other.name())) { "as " (other.label()) }
                            }
                            @if is_by_schema { a href=(whole) aria-label={ "Download the JSON of the " (name) } { "Download JSON" } }
                            a href=(download) aria-label={ "Download the " (name) } { "Download" @if is_by_schema { " bytes" } }
                            @if excerpt.size_bytes <= COPIED_BYTES_MAX {
                                button.link.scripted type="button" data-copy-from=(whole) aria-label={ "Copy the " (name) } { "Copy" }
                            }
                        }
                    }
                }
                @match &decoded {
                    None => div { (absent(excerpt.as_ref())) },
                    Some((_, decoded)) => {
                        @let excerpt = decoded.source;
                        (decoded.block())
                        @if excerpt.is_cut() {
                            p.muted.cut {
                                "The first " (bytes(excerpt.bytes.len())) " of " (bytes(excerpt.size_bytes)) ". "
                                @match setting {
                                    Setting::InList => a href=(link("record")) { "Show more" },
                                    Setting::Alone => a href=(whole) { "Download all of it" },
                                }
                            }
                        }
                    }
                }
            }
        }
    };
    html! {
        div.record-whole {
            div.record-content {
                (field("Key", &row.key, query.key_as))
                (field("Value", &row.value, query.value_as))
                @if row.header_count > 0 { (headers(row)) }
            }
            div.record-about {
                (facts(row))
                div.record-actions {
                    @if setting == Setting::InList && query.may_resend && row.transaction_outcome.mark().is_none() {
                        a.button href=(link("record-resend")) { "Send again" }
                    }
                    @if row.size_bytes <= COPIED_BYTES_MAX {
                        button.scripted type="button" data-copy-from=(json_link(query, row)) { "Copy as JSON" }
                    }
                }
                nav aria-label="Related records" {
                    @if setting == Setting::InList { a href=(link("record")) { "Link to this record" } }
                    @if let Some(key) = row.key.as_ref().filter(|key| key.size_bytes > 0 && key.size_bytes <= 1024 && !key.is_cut()) {
                        a href=(Link::records(&query.topic).with("key", operations::records::escape(&key.bytes))) { "All with this key" }
                    }
                    a href=(Link::records(&query.topic).with("partition", row.partition).with("from", row.offset)) {
                        "Read on from here"
                    }
                }
            }
        }
    }
}

/// The download of one record as a line of JSON, with the fields that the page shows.
pub fn json_link(query: &Query, row: &Row) -> Link {
    let ranges = Ranges([(row.partition, row.offset..row.offset.saturating_add(1))].into());
    let link = Link::to("records-download")
        .with("topic", &query.topic)
        .with("ranges", ranges);
    if row.is_decoded() {
        link.with("decode", 1)
    } else {
        link
    }
}

/// The topic's subject tells the schema from those that have its id in other contexts.
fn schema(by_schema: &BySchema, subject: &str) -> Html {
    html! {
        a href=(Link::to("schema").with("id", &by_schema.id).with("subject", subject)) { "schema " (by_schema.id) }
        @if let Err(why) = &by_schema.json { " cannot decode it: " (html::name(why)) }
    }
}

fn headers(row: &Row) -> Html {
    let part = |excerpt: Option<&Excerpt>| match excerpt {
        Some(excerpt) if excerpt.size_bytes > 0 => html! {
            (decode(excerpt, None).flowing())
            @if excerpt.is_cut() { span.muted { "… " (bytes(excerpt.size_bytes)) } }
        },
        _ => absent(excerpt),
    };
    html! {
        div.record-part.of-headers {
            header {
                h3 { "Headers" }
                @if row.headers.len() < row.header_count {
                    span.muted { "the first " (row.headers.len()) " of " (number::grouped(row.header_count as u64)) }
                }
            }
            dl { @for (name, value) in &row.headers { dt { (part(Some(name))) } dd { (part(value.as_ref())) } } }
        }
    }
}

fn facts(row: &Row) -> Html {
    let batch = &row.batch;
    let clock = match batch.attributes.timestamp_type() {
        TimestampType::CreateTime => "set by the producer",
        TimestampType::LogAppendTime => "set by the broker",
    };
    let codec = batch
        .attributes
        .codec()
        .ok()
        .filter(|codec| *codec != Codec::None);
    let mut facts = vec![
        ("Offset", html! { (row.offset) " in partition " (row.partition) }),
        (
            "Timestamp",
            html! { (row.timestamp_ms) span.muted { ", " (clock) } },
        ),
        ("Size", html! { (bytes(row.size_bytes)) }),
        (
            "Batch",
            html! {
                (html::counted(usize::try_from(batch.record_count).unwrap_or(0), "record")) " from " (batch.base_offset.0)
                ", " (bytes(batch.size_bytes)) @if let Some(codec) = codec { " in " (codec.name()) }
            },
        ),
        ("Leader epoch", html! { (batch.leader_epoch.0) }),
    ];
    facts.extend(batch.producer.map(|producer| {
        // Sequences wrap at 2^31.
        let sequence =
            (i64::from(producer.base_sequence.0) + row.offset - batch.base_offset.0) & i64::from(i32::MAX);
        (
            "Producer",
            html! { (producer.id.0) ", epoch " (producer.epoch.0) ", sequence " (sequence) },
        )
    }));
    let transaction = match row.transaction_outcome {
        TransactionOutcome::Plain | TransactionOutcome::Marker => None,
        TransactionOutcome::Committed => Some("committed"),
        TransactionOutcome::Aborted => Some("aborted"),
        TransactionOutcome::Open => Some("open when the record was read"),
        TransactionOutcome::Unknown => Some("not known: this or an earlier one is still open"),
    };
    facts.extend(transaction.map(|text| ("Transaction", html! { (text) })));
    html::facts(&facts)
}

/// Marks a record that a consumer of committed records does not get, or not yet.
pub fn transaction_badge(transaction_outcome: TransactionOutcome) -> Html {
    match transaction_outcome {
        TransactionOutcome::Plain | TransactionOutcome::Committed | TransactionOutcome::Marker => html! {},
        TransactionOutcome::Aborted => html::badge(Tone::Bad, "aborted"),
        TransactionOutcome::Open => html::badge(Tone::Warn, "open transaction"),
        TransactionOutcome::Unknown => html::badge(Tone::Warn, "undecided"),
    }
}

/// Kafka's -1 means that the record has no timestamp.
pub fn time(row: &Row) -> Html {
    if row.timestamp_ms < 0 {
        html::none()
    } else {
        html::moment(row.timestamp_ms)
    }
}

/// Null or empty, in a look that no text has.
fn absent(excerpt: Option<&Excerpt>) -> Html {
    html! { span.absent { @if excerpt.is_some() { "empty" } @else { "null" } } }
}

fn bytes(count: usize) -> String {
    number::bytes(count as u64)
}
