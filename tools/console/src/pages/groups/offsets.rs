//! Moves the offsets of a group, in two steps.
//!
//! The preview turns "latest" or "an hour ago" into offsets, and its form carries exactly those. It also carries a digest of what
//! it showed. If the group or its partitions have changed since, nothing is moved.

use std::hash::{DefaultHasher, Hash, Hasher};

use client::Offsets;
use http::StatusCode;
use maud::{Html, html};
use operations::arguments::{parse_offset, parse_time, parse_topic_partitions};
use operations::group::{Destination, Plan, ResetOffsets, Selection, parse_offsets};
use operations::number;
use serde_json::Value;
use types::LeanCollect;

use super::{cells, changes, id_of};
use crate::failure::Failure;
use crate::fields::{argument, parsed};
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page, Reply};
use crate::visit::Visit;

/// A row of `group reset-offsets`.
#[derive(Hash)]
struct Move<'a> {
    topic: &'a str,
    partition: i32,
    before: Option<u64>,
    after: u64,
}

fn link(group: &str) -> Link {
    Link::to("group-offsets").with("name", group)
}

pub fn dialog(visit: &Visit, group: &str) -> Html {
    let action = Action::new("Move offsets", link(group)).previewed();
    action.dialog(
        visit,
        &format!("Move the offsets of {}", cells::title(group)),
        fields(visit),
    )
}

fn fields(visit: &Visit) -> Html {
    let given = |field| visit.query.get(field).unwrap_or_default();
    let places = [
        ("earliest", "the earliest record"),
        ("latest", "the end"),
        ("time", "a time"),
        ("offset", "an offset"),
        ("shift", "forward or back by N"),
    ];
    html! {
        div.pair {
            (form::field("Move to", form::select("to", given("to"), places), ""))
            (form::field("Time, offset or records", form::text("value", given("value"), ""), "Like -1h, 2026-01-31T12:00Z, 1200 or -100."))
        }
        (form::field("Topics", form::text("topics", given("topics"), "all with an offset"), "Like: orders payments:0,3"))
    }
}

fn dry_run(visit: &Visit, group: &str) -> Result<ResetOffsets, Failure> {
    let mut to = Destination::default();
    match (
        visit.query.required("to")?,
        visit.query.get("value").map(str::trim),
    ) {
        ("earliest", None) => to.to_earliest = true,
        ("latest", None) => to.to_latest = true,
        ("time", Some(time)) => to.to_datetime = Some(parsed("--to-datetime <TIME>", time, parse_time)?),
        ("offset", Some(offset)) => {
            to.to_offset = Some(argument("--to-offset <OFFSET>", offset, parse_offset)?)
        }
        ("shift", Some(records)) => {
            to.shift_by = Some(argument("--shift-by <RECORDS>", records, str::parse)?)
        }
        (_, Some(value)) => {
            return Err(Failure::usage(format!(
                "choose whether {value} is a time, an offset or a shift"
            )));
        }
        (_, None) => {
            return Err(Failure::usage(
                "give the time, the offset or the number of records",
            ));
        }
    }
    let topic = |topic: &str| {
        parsed(
            "--topic <TOPIC[:PARTITION,..]>",
            topic.trim_end_matches(','),
            parse_topic_partitions,
        )
    };
    let topics = visit.query.get("topics").unwrap_or_default().split_whitespace();
    Ok(ResetOffsets {
        topics: topics.map(topic).collect::<Result<_, _>>()?,
        ..request(group, to)
    })
}

/// A dry run for all topics of the group.
fn request(group: &str, to: Destination) -> ResetOffsets {
    ResetOffsets {
        selection: Selection::one(group),
        to,
        dry_run: true,
        ..ResetOffsets::default()
    }
}

pub async fn preview(visit: &Visit) -> Outcome {
    let group = id_of(visit)?;
    let command = dry_run(visit, group);
    let planned = async { visit.run(command.as_ref().map_err(Failure::clone)?).await }.await;
    let (result, json) = match planned {
        Ok(answer) => {
            let result = result(visit, group, &moves(&answer.value)).await?;
            let warned = html! {
                @if visit.rights.may_change {
                    div.banner.warn.outdated role="status" { "The form has changed. Preview again to see and apply the new offsets." }
                }
                @for text in &answer.warnings { (html::banner(Tone::Warn, html::name(text))) }
                (result)
            };
            (warned, answer.json)
        }
        Err(failure) if visit.wants_json => return Err(failure),
        // The form stays, so that the user can correct it.
        Err(failure) => (html::banner(Tone::Bad, html::name(&failure.message)), Value::Null),
    };
    let body = html! {
        @if visit.rights.may_change {
            div #previewed .in-a-row { (Action::new("Move offsets", link(group)).previewed().inline(visit, fields(visit))) }
        }
        (result)
    };
    let command = command.map_or("ringlog group reset-offsets --help".to_owned(), |command| {
        command.to_string()
    });
    let page = Page::new("Move offsets", command, json, body);
    Ok(page.summary(html! { "of " (cells::group(group)) }).into())
}

fn moves(plans: &[Plan]) -> Vec<Move<'_>> {
    let moves = plans.iter().flat_map(|plan| {
        plan.after.iter().filter_map(|(key, after)| {
            Some(Move {
                topic: &key.0,
                partition: key.1,
                before: plan
                    .before
                    .get(key)
                    .and_then(|before| u64::try_from(*before).ok()),
                after: u64::try_from(*after).ok()?,
            })
        })
    });
    moves.collect()
}

fn digest(moves: &[Move<'_>]) -> String {
    let mut hasher = DefaultHasher::new();
    moves.hash(&mut hasher);
    format!("{:x}", hasher.finish())
}

async fn result(visit: &Visit, group: &str, moves: &[Move<'_>]) -> Result<Html, Failure> {
    let partitions = moves.iter().map(|row| (row.topic, row.partition));
    let ends = visit.cluster.known_ends(partitions.lean_collect()).await?;
    // The first commit creates a group that does not exist.
    let member_count = visit
        .cluster
        .group(group)
        .await
        .map_or(0, |found| found.members.len());
    let sum = |of: fn(u64, u64) -> u64| {
        let distances = moves.iter().filter_map(|row| Some(of(row.before?, row.after)));
        html! { (number::grouped(distances.fold(0, u64::saturating_add))) }
    };
    let figures = html::figures(&[
        (
            "Partitions that change",
            html! { (moves.iter().filter(|row| row.before != Some(row.after)).count()) },
        ),
        (
            "Offsets read again",
            sum(|before, after| before.saturating_sub(after)),
        ),
        (
            "Offsets skipped",
            sum(|before, after| after.saturating_sub(before)),
        ),
    ]);
    let fields = html! {
        input type="hidden" name="shown" value=(digest(moves));
        @for of_topic in moves.chunk_by(|one, next| one.topic == next.topic) {
            @let pairs = Vec::from_iter(of_topic.iter().map(|row| format!("{}={}", row.partition, row.after)));
            input type="hidden" name="offsets" value={ (of_topic[0].topic) ":" (pairs.join(",")) };
        }
    };
    Ok(html! {
        @if member_count > 0 {
            (html::banner(Tone::Warn, html! {
                h2 { "The group has " (html::counted(member_count, "member")) }
                p { "Running consumers would overwrite the new offsets. Stop them, and preview again. "
                    "A consumer that was killed stays a member until its session expires, or until you remove it on the group's page." }
            }))
        }
        // A search in the table makes a new preview, so the figures and the form must change with it.
        div #figures data-live { (figures) }
        (table(visit, moves, &ends))
        div #apply data-live {
            @if member_count == 0 { (Action::new("Apply these offsets", link(group)).inline(visit, fields)) }
        }
    })
}

fn table(visit: &Visit, moves: &[Move<'_>], ends: &Offsets) -> Html {
    let lag = |row: &Move<'_>, offset: u64| {
        let end = ends.get(&(row.topic.to_owned(), row.partition))?;
        Some(u64::try_from(*end).ok()?.saturating_sub(offset))
    };
    let after = |row: &Move<'_>| match row.before == Some(row.after) {
        true => html! { span.muted { (number::grouped(row.after)) } },
        false => html! { b { (number::grouped(row.after)) } },
    };
    List::new("offsets", moves)
        .partition(|row| row.topic, |row| row.partition.try_into().ok())
        .number("Offset now", |row| row.before, number::grouped)
        .number_as("New offset", |row| Some(row.after), after)
        .number("Lag now", |row| lag(row, row.before?), number::grouped)
        .number("New lag", |row| lag(row, row.after), number::grouped)
        .render(visit, html! {})
}

pub async fn apply(visit: &Visit) -> Outcome {
    let (group, shown) = (id_of(visit)?, visit.form.required("shown")?);
    let mut to = Destination::default();
    for offsets in visit.form.all("offsets") {
        to.to_offsets.push(parsed(
            "--to-offsets <TOPIC:PARTITION=OFFSET,..>",
            offsets,
            parse_offsets,
        )?);
    }
    if to.to_offsets.is_empty() {
        return Err(Failure::usage("the field \"offsets\" is missing"));
    }
    let mut command = request(group, to);
    if digest(&moves(&visit.run(&command).await?.value)) != shown {
        let text = "nothing was moved: the group's offsets or its partitions have changed since this preview. Preview again.";
        return Err(Failure::new(StatusCode::CONFLICT, "OUTDATED", text));
    }
    command.dry_run = false;
    let answer = visit.run(&command).await.map_err(changes::advised)?;
    let moved = moves(&answer.value);
    let mut text = format!(
        "Moved the offsets of {}.",
        html::counted(moved.len(), "partition")
    );
    if digest(&moved) != shown {
        text.push_str(" The group or its partitions changed at the last moment, so the result may differ from the preview.");
    }
    Ok(Reply::done(Link::group(group), text, command, answer.json))
}
