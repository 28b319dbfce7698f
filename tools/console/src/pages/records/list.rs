//! The page of a topic's records. `assets/records.js` continues its search and follows its tail.

use client::Isolation;
use http::StatusCode;
use maud::{Html, html};
use operations::CommandLine;
use operations::number::grouped;
use serde_json::{Value, json};

use super::listing::{Listing, order};
use super::query::Query;
use super::read::Direction;
use super::row::Row;
use super::schemas::Subjects;
use super::{markup, produce, toolbar, topics};
use crate::failure::Failure;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::pages::mirrors::marks;
use crate::pages::topics::frame::tabs;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

/// More would bury the records under the warning.
const NAMED_PARTITIONS_MAX: usize = 10;

pub async fn show(visit: &Visit) -> Outcome {
    let Some(topic) = visit.query.get("topic") else {
        return topics::show(visit).await;
    };
    let is_of_form =
        |failure: &Failure| matches!(failure.status, StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND);
    match records(visit).await {
        Err(failure) if is_of_form(&failure) && !visit.wants_json => refused(visit, topic, &failure).await,
        outcome => outcome,
    }
}

/// The form keeps what the user has typed, and says what is wrong with it.
async fn refused(visit: &Visit, topic: &str, failure: &Failure) -> Outcome {
    let form = toolbar::form(visit, &visit.cluster.topic(topic).await?, Some(&failure.message));
    let mut page = Page::new(topic, CommandLine::new("consume").flag("help"), Value::Null, form);
    page.status = failure.status;
    Ok(page.tabs(tabs(visit, topic)).into())
}

async fn records(visit: &Visit) -> Outcome {
    let query = Query::of_page(visit).await?;
    let listing = Listing::of(visit, &query).await?;
    let is_paged = visit.query.has("before") || visit.query.has("after");
    let is_live = visit.query.has("live") && query.from.is_none() && query.until.is_none() && !is_paged;
    let subjects = match &query.schemas {
        Some(schemas) => schemas.subjects().await,
        None => Subjects::default(),
    };
    let is_decoded = subjects.has_key || subjects.has_value || listing.found.rows.iter().any(Row::is_decoded);
    let body = html! {
        (toolbar::form(visit, &listing.extent.topic, None))
        div.records-bar {
            @if is_live { (tail_status(&query, &listing)) } @else { (progress(&query, &listing)) (offers(&query, &listing, is_decoded)) }
        }
        div #records-warnings .stack { (warnings(&query, &listing)) }
        div.records { (markup::headings(&query)) div #records { (markup::rows(&query, &listing.found.rows)) } }
        div #records-none { (nothing(&query, &listing, is_live)) }
        @if !is_live { (pager(&query, &listing, is_paged)) }
    };
    let command = match is_live {
        true => query
            .command()
            .options("partition", query.partition)
            .option("from", "latest"),
        false => command(&query, &listing, is_paged),
    };
    let command = command.flag_if(is_decoded, "decode");
    let topic = &listing.extent.topic;
    let page = Page::new(&query.topic, command, as_json(&query, &listing), body)
        .summary(html! {
            (html::counted(topic.partitions.len(), "partition"))
            @if let Some(link) = &query.mirror_link { " " (marks::badge(link)) }
        })
        .actions(html! { @if query.mirror_link.is_none() { (produce::dialog(visit, topic, subjects)) } })
        .tabs(tabs(visit, &query.topic));
    Ok(page.into())
}

fn command(query: &Query, listing: &Listing, is_paged: bool) -> CommandLine {
    let has_all_rows = listing.earlier_rows == 0 && listing.continuation(query).is_none();
    match query.from {
        // `--from -N` takes that many records of each partition.
        _ if query.is_last && has_all_rows && !listing.found.rows.is_empty() => {
            query.command().option("ranges", listing.ranges())
        }
        _ if query.is_last && query.until.is_none() => query
            .command_for_all()
            .option("from", format!("-{}", query.count)),
        _ if query.is_search() => query.command_for_all(),
        _ if is_paged && !listing.found.rows.is_empty() => query.command().option("ranges", listing.ranges()),
        Some(_) => query.command_for_all().option("count", query.count),
        // `--from -N` counts from the end of the log, not from `--until`.
        None if query.until.is_some() => match listing.found.rows.is_empty() {
            true => query.command_for_all(),
            false => query.command().option("ranges", listing.ranges()),
        },
        None => query
            .command_for_all()
            .option("from", format!("-{}", query.count)),
    }
}

fn as_json(query: &Query, listing: &Listing) -> Value {
    let neighbour = |direction| listing.neighbour(query, direction).map(|link| link.to_string());
    let failures = listing.found.damages.iter().chain(&listing.found.failure);
    json!({
        "records": Vec::from_iter(listing.found.rows.iter().map(|row| &row.json)),
        "older": neighbour(Direction::Backward),
        "newer": neighbour(Direction::Forward),
        "offsets_read": listing.read(),
        "offsets_total": listing.total,
        "unavailable_partitions": Vec::from_iter(listing.extent.unavailable()),
        "warning": query.matcher.warning(),
        "errors": Vec::from_iter(failures.map(|failure| json!({"code": failure.code, "message": failure.message}))),
    })
}

fn progress(query: &Query, listing: &Listing) -> Html {
    let continuation = listing.continuation(query);
    let automatic = continuation.clone().filter(|_| listing.found.failure.is_none());
    let automatic = automatic.map(|link| link.with("found", listing.row_count()));
    let is_reversed = listing.direction != order(query);
    html! {
        div #records-progress data-next=[automatic] data-onward=(pager_id(listing.direction)) data-prepend[is_reversed] {
            span role="status" {
                b { (html::counted(listing.row_count(), "record")) @if query.is_search() { " found" } }
                @if query.from.is_some() { ", oldest first" } @else { ", newest first" }
                @if query.isolation == Isolation::ReadCommitted { ", committed only" }
                @if query.is_search() || continuation.is_some() {
                    " · read " (grouped(listing.read())) " of " (grouped(listing.total)) " offsets"
                }
            }
            @if let Some(link) = continuation {
                (html::bar(Tone::Plain, listing.read(), listing.total))
                a.button.onward href=(link) { "Search on" }
                button.stop type="button" { "Stop" }
            }
        }
    }
}

fn offers(query: &Query, listing: &Listing, is_decoded: bool) -> Html {
    let download = query.link("records-download");
    let offer = |link: Link, label: &str| {
        html! {
            span {
                @if is_decoded {
                    a href=(link.clone().with("decode", 1)) { (label) }
                    " (or " a href=(link) aria-label={ (label) " as bytes" } { "as bytes" } ")"
                } @else {
                    a href=(link) { (label) }
                }
            }
        }
    };
    let rows = listing.found.rows.len();
    html! {
        div #records-offers .records-offers data-decoded[is_decoded] {
            @if listing.total > 0 {
                @if !query.is_search() && rows > 0 {
                    (offer(download.clone().with("ranges", listing.ranges()), &format!("Download these {rows}")))
                }
                (offer(download, if query.is_search() { "Download all matches" } else { "Download all" }))
            }
            a.button.scripted href=(query.link("records").without("from").without("until").with("live", 1)) { "Follow" }
        }
    }
}

fn tail_status(query: &Query, listing: &Listing) -> Html {
    html! {
        div #records-tail data-events=(listing.tail(query)) {
            b role="status" { "Following needs JavaScript" }
            span.skipped {}
        }
        div.records-offers {
            button #records-pause .scripted type="button" { "Pause" }
            a.button href=(query.link("records")) { "Stop following" }
        }
    }
}

fn warnings(query: &Query, listing: &Listing) -> Html {
    let unavailable: Vec<String> = listing
        .extent
        .unavailable()
        .map(|index| index.to_string())
        .collect();
    let warning = |text: &str| html::banner(Tone::Warn, html::name(text));
    let found = &listing.found;
    html! {
        @if !unavailable.is_empty() {
            @let named = unavailable[..unavailable.len().min(NAMED_PARTITIONS_MAX)].join(", ");
            @let more = if unavailable.len() > NAMED_PARTITIONS_MAX { " and more" } else { "" };
            (warning(&format!("The records of {} are missing, because no leader answers: {named}{more}.",
                html::counted(unavailable.len(), "partition"))))
        }
        @if let Some(text) = query.matcher.decoding_warning() { (warning(&sentence(&text))) }
        @if let Some(text) = query.matcher.field_warning() { div #records-unseen { (warning(&sentence(&text))) } }
        @for damage in &found.damages { (warning(&format!("A batch was skipped: {}", damage.message))) }
        @if let Some(failure) = &found.failure { (warning(&format!("Reading has stopped: {}", failure.message))) }
    }
}

/// The message of a command, with a capital at its start.
pub fn sentence(message: &str) -> String {
    let mut letters = message.chars();
    letters
        .next()
        .into_iter()
        .flat_map(char::to_uppercase)
        .chain(letters)
        .collect()
}

fn nothing(query: &Query, listing: &Listing, is_live: bool) -> Html {
    let first_record = CommandLine::new("produce").operand(&query.topic);
    let is_whole =
        listing.extent.unavailable().next().is_none() && query.partition.is_none() && query.until.is_none();
    let is_empty = listing.extent.logs.values().all(|log| log.start == log.end);
    html! {
        @if listing.row_count() > 0 {
        } @else if is_live {
            (html::empty("Waiting for records", html! { p { "New records appear here as they arrive." } }))
        } @else if listing.continuation(query).is_some() {
        } @else if is_empty && is_whole && query.isolation == Isolation::ReadUncommitted {
            (html::empty("This topic has no records", html! {
                @if query.mirror_link.is_some() {
                    p { "It is a mirror, and gets its records from the source." }
                } @else {
                    p { "Write the first one:" }
                    (html::command_line(&format!("echo hello | {first_record}")))
                }
            }))
        } @else if query.is_search() {
            (html::empty("No record matches", html! {
                @if query.matcher.key().is_some() { p { "A key must be equal as a whole, also in upper and lower case." } }
                @if !query.ignores_case() { p { "Upper and lower case differ in this search." } }
                @if !query.typed("filter").is_empty() {
                    p { "Only JSON and records with a schema have fields. A nested field needs its whole path, like customer.city." }
                }
            }))
        } @else {
            (html::empty("No records here", html! {
                p { a href=(Link::records(&query.topic)) { "Show the newest records of the topic" } }
            }))
        }
    }
}

fn pager(query: &Query, listing: &Listing, is_paged: bool) -> Html {
    let is_searching = listing.continuation(query).is_some();
    let button = |direction, label: &str| {
        let link = listing
            .neighbour(query, direction)
            .filter(|_| !is_searching || direction != listing.direction);
        html! { div id=(pager_id(direction)) { @if let Some(link) = link { a.button href=(link) { (label) } } } }
    };
    let (older, newer) = (
        button(Direction::Backward, "Older"),
        button(Direction::Forward, "Newer"),
    );
    html! {
        nav.pager.records-pager aria-label="Pages of records" {
            span {
                @if is_paged { a href=(query.link("records")) { "Back to the first page" } }
                @if !listing.found.is_complete && !is_searching {
                    " This page was full before all partitions were compared: the next one may overlap it in time."
                }
            }
            @if query.from.is_some() { (older) (newer) } @else { (newer) (older) }
        }
    }
}

fn pager_id(direction: Direction) -> &'static str {
    match direction {
        Direction::Forward => "records-newer",
        Direction::Backward => "records-older",
    }
}
