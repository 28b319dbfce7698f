//! The groups that read a topic.

use maud::html;
use operations::{CommandLine, group};

use super::frame;
use crate::html::list::List;
use crate::pages::groups::cells;
use crate::pages::groups::lags::AllLags;
use crate::pages::groups::time_lag::TimeLag;
use crate::reply::Outcome;
use crate::visit::Visit;
use crate::{html, recent};

pub async fn show(visit: &Visit) -> Outcome {
    let name = visit.query.required("name")?;
    let command = group::Lag {
        topic: Some(name.to_owned()),
        ..Default::default()
    };
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let topic = visit.cluster.topic(name).await?;
    let answer = recent::optional::<AllLags>(visit).await;
    let lags = recent::value(&answer);
    let state = |group: &str| lags.and_then(|lags| lags.state_of(group)).unwrap_or_default();
    let time = |group: &str| lags.map_or(TimeLag::UNKNOWN, |lags| lags.time_in_topic(group, name));
    let read = CommandLine::new("consume")
        .operand(name)
        .option("group", "readers");
    let advice = html! {
        p { "A group appears here when a member reads this topic, or when it has committed an offset of it." }
        (html::command_line(&read.to_string()))
    };
    let empty = html! { @if lags.is_some() { (html::empty("No group reads this topic", advice)) } };
    let table = List::new("groups", lags.map(|lags| lags.of_topic(name)).unwrap_or_default())
        .text("Group", |(group, _)| group, |(group, _)| cells::group(group))
        .column("State", |(group, _)| cells::state(state(group)))
        .number_as(
            "Partitions",
            |(_, lag)| Some(lag.partition_count as u64),
            |(_, lag)| {
                html! { (lag.partition_count) " of " (topic.partitions.len()) }
            },
        )
        .number_as("Lag", |(_, lag)| lag.records, |(_, lag)| html! { (lag) })
        .ahead()
        .number_as(
            "Time lag",
            |(group, _)| time(group).age_ms(),
            |(group, _)| html! { (time(group)) },
        )
        .ahead()
        .sorted_by("Lag")
        .render(visit, empty);
    let body = html! { (table) div #remarks data-live { (recent::remark("Lag", answer.as_deref())) } };
    Ok(frame::page(visit, &topic, command, body).await.into())
}
