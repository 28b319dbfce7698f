//! Creates, grows and deletes topics: the dialogs, and what their forms do.

use std::time::Duration;

use client::Topic;
use http::StatusCode;
use maud::{Html, html};
use operations::arguments::{parse_offset, parse_pair, parse_time, parse_topic_partitions};
use operations::number::counted;
use operations::topic::{self, Deletions};

use crate::failure::Failure;
use crate::fields::{argument, parsed};
use crate::html;
use crate::html::form::{self, Action};
use crate::link::Link;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

/// Brokers usually learn of a change within milliseconds.
const VISIBLE_WITHIN: Duration = Duration::from_secs(1);
const VISIBLE_POLL: Duration = Duration::from_millis(25);

pub fn creation(visit: &Visit) -> Html {
    let policies = [
        ("", "default"),
        ("delete", "delete"),
        ("compact", "compact"),
        ("compact,delete", "compact and delete"),
    ];
    let more =
        html! { textarea name="configs" rows="3" placeholder="max.message.bytes=2MB" spellcheck="false" {} };
    let fields = html! {
        (form::field("Name", form::required("name", "", "orders"), ""))
        div.pair {
            (form::field("Partitions", form::text("partitions", "", "default"), ""))
            (form::field("Replicas", form::text("replicas", "", "default"), ""))
        }
        div.pair {
            (form::field("Retention", form::text("retention", "", "default"), "Like 12h or 7d; -1 for ever."))
            (form::field("Cleanup", form::select("cleanup", "", policies), ""))
        }
        (form::field("Other configs", more, "One KEY=VALUE in each line. Times and sizes may have a unit."))
    };
    Action::new("Create topic", Link::to("topic-create"))
        .primary()
        .dialog(visit, "Create a topic", fields)
}

pub async fn create(visit: &Visit) -> Outcome {
    let given = |field| {
        visit
            .form
            .get(field)
            .map(str::trim)
            .filter(|value| !value.is_empty())
    };
    let name = visit.form.required("name")?.trim();
    let lines = given("configs").unwrap_or_default().lines().map(str::trim);
    let named = [("retention.ms", "retention"), ("cleanup.policy", "cleanup")].into_iter();
    let named = named.filter_map(|(config, field)| Some(Ok((config.to_owned(), given(field)?.to_owned()))));
    let others = lines
        .filter(|line| !line.is_empty())
        .map(|line| argument("--config <KEY=VALUE>", line, parse_pair));
    let command = topic::Create {
        topic: name.to_owned(),
        partitions: visit.form.number("partitions")?,
        replication_factor: visit.form.number("replicas")?,
        configs: named.chain(others).collect::<Result<_, _>>()?,
        ..Default::default()
    };
    visit
        .change(command, Link::topic(name), format!("Created the topic {name}."))
        .await
}

/// The coordinators rely on the partitions and the records of internal topics. Those of a mirror follow the source of its `link`.
pub async fn of_topic(visit: &Visit, topic: &Topic, link: Option<&str>) -> Html {
    if topic.is_internal {
        return html! {};
    }
    let name = &topic.name;
    let to = |path| Link::to(path).with("name", name);
    let typed_name = || {
        form::field(
            "Type the topic's name to confirm",
            form::required("confirm", "", ""),
            "",
        )
    };
    let growth = html! {
        p { "Keys then go to other partitions than before, so their order breaks once. The number can never be lowered." }
        (form::field("New total", form::required("total", "", &format!("more than {}", topic.partitions.len())), ""))
    };
    let factor = topic.replication_factor().unwrap_or(1).to_string();
    let replication = form::field(
        "Replicas of each partition",
        form::required("replicas", &factor, ""),
        "They spread over as many racks as possible. New replicas copy all records.",
    );
    let plan = Link::to("plan").with("topics", name);
    let limits = [
        ("offset", "before an offset"),
        ("time", "before a time"),
        ("all", "all"),
    ];
    let truncation = html! {
        p { "The records are gone for all consumers. This cannot be undone." }
        div.pair {
            (form::field("Records", form::select("limit", "offset", limits), ""))
            (form::field("Offset or time", form::text("value", "", "1200, -7d or 2026-01-31T12:00Z"), ""))
        }
        (form::field("Partitions", form::text("partitions", "", "all, or like 0,3"), ""))
        (typed_name())
    };
    let kept = visit
        .cluster
        .kept_after_deletion(std::slice::from_ref(name))
        .await;
    let remains = match kept.map(|kept| kept.get(name).copied()) {
        Ok(Some(ms)) => topic::what_stays(ms),
        Ok(None) => "This cannot be undone.".to_owned(),
        Err(_) => "The brokers do not tell whether a bucket keeps a copy.".to_owned(),
    };
    let deletion = html! {
        p { "All its records are deleted from the brokers, and the offsets that groups have committed for it. " (remains) }
        @if let Some(link) = link { p { "If the link " (html::name(link)) " still selects the topic, it copies it anew." } }
        (typed_name())
    };
    html! {
        @if link.is_none() {
            (Action::new("Add partitions", to("topic-add-partitions")).dialog(visit, &format!("Add partitions to {name}"), growth))
        }
        (Action::new("Change replicas", plan).previewed().dialog(visit, &format!("Change the replication factor of {name}"), replication))
        @if link.is_none() {
            (Action::new("Delete records", to("topic-delete-records")).destructive().dialog(visit, &format!("Delete records of {name}"), truncation))
        }
        (Action::new("Delete topic", to("topic-delete")).destructive().dialog(visit, &format!("Delete {name}"), deletion))
    }
}

pub async fn add_partitions(visit: &Visit) -> Outcome {
    let name = visit.query.required("name")?;
    let total = visit.form.number::<usize>("total")?;
    let total = total.ok_or_else(|| Failure::usage("the new total is missing"))?;
    let command = topic::AddPartitions {
        topic: name.to_owned(),
        total: argument("<TOTAL>", &total.to_string(), str::parse)?,
        replica_assignment: None,
    };
    let json = visit.run(&command).await?.json;
    await_visible(async || {
        visit
            .cluster
            .topic(name)
            .await
            .is_ok_and(|topic| topic.partitions.len() >= total)
    })
    .await;
    Ok(Reply::done(
        Link::topic(name),
        format!("The topic has {total} partitions now."),
        &command,
        json,
    ))
}

pub async fn delete_records(visit: &Visit) -> Outcome {
    let name = confirmed_name(visit)?;
    let partitions = match visit.form.get("partitions") {
        Some(partitions) => format!("{name}:{partitions}"),
        None => name.to_owned(),
    };
    let value = visit.form.get("value").map(str::trim);
    let (before, before_time) = match (visit.form.required("limit")?, value) {
        ("all", None) => (Some(-1), None),
        ("all", Some(_)) => {
            return Err(Failure::usage(
                "choose all records, or give an offset or a time, but not both",
            ));
        }
        // -1 would mean all records.
        ("offset", Some(offset)) if offset.parse::<u64>().is_ok() => {
            (Some(argument("--before <OFFSET>", offset, parse_offset)?), None)
        }
        ("time", Some(time)) => (None, Some(parsed("--before-time <TIME>", time, parse_time)?)),
        _ => {
            return Err(Failure::usage(
                "give the offset or the time before which the records are deleted",
            ));
        }
    };
    let topic = parsed("<TOPIC[:PARTITION,..]>", &partitions, parse_topic_partitions)?;
    let command = topic::DeleteRecords {
        topic,
        before,
        before_time,
    };
    let answer = visit.run(&command).await?;
    let Deletions {
        table,
        shortened,
        failures,
    } = &answer.value;
    let done = format!("records in {shortened} of {}", counted(table.len(), "partition"));
    if let Some(first) = failures.first() {
        let text = format!(
            "deleted {done}, and {} failed; the first is {first}",
            failures.len()
        );
        return Err(Failure::new(StatusCode::BAD_GATEWAY, "SOME_FAILED", text));
    }
    let text = match shortened {
        0 => "Nothing was deleted: there are no such records.".to_owned(),
        _ => format!("Deleted {done}."),
    };
    Ok(Reply::done(Link::topic(name), text, command, answer.json))
}

pub async fn delete(visit: &Visit) -> Outcome {
    let name = confirmed_name(visit)?;
    let command = topic::Delete {
        topics: vec![name.to_owned()],
        if_exists: false,
    };
    let answer = visit.run(&command).await?;
    await_visible(async || visit.cluster.topic(name).await.is_err()).await;
    let text = match answer.value.get(name) {
        Some(ms) => format!("Deleted the topic {name}. {}", topic::what_stays(*ms)),
        None => format!("Deleted the topic {name}."),
    };
    Ok(Reply::done(Link::to("topics"), text, &command, answer.json))
}

fn confirmed_name(visit: &Visit) -> Result<&str, Failure> {
    let name = visit.query.required("name")?;
    match visit.form.get("confirm").map(str::trim) == Some(name) {
        true => Ok(name),
        false => Err(Failure::usage(format!(
            "nothing was deleted: type \"{name}\" to confirm"
        ))),
    }
}

/// The controller has made a change. The broker that the next page asks may learn of it a moment later.
pub async fn await_visible(is_visible: impl AsyncFn() -> bool) {
    let visible = async {
        while !is_visible().await {
            reactor::sleep(VISIBLE_POLL).await;
        }
    };
    let _ = reactor::timeout(VISIBLE_WITHIN, visible).await;
}
