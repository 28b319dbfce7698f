//! The configs of one broker, and where their values come from.

use client::{ConfigSource, Resource};
use http::StatusCode;
use maud::html;
use operations::configs::Describe;

use super::broker;
use crate::failure::Failure;
use crate::html::list::List;
use crate::html::{self, Tone, form};
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let (id, with_defaults) = (broker::id(visit)?, visit.query.has("all"));
    let command = Describe {
        resource: Resource::Broker(Some(id)),
        all: with_defaults,
    };
    // The command would wait for a broker that is down to come back.
    let answer = reactor::timeout(2 * visit.cluster.broker_timeout(), visit.run(&command)).await;
    let answer = answer.map_err(|_| {
        let message = format!("broker {id} does not answer, and only it knows its configs");
        Failure::new(StatusCode::SERVICE_UNAVAILABLE, "UNREACHABLE", message)
    })??;
    let body = List::new("configs", &answer.value)
        .text(
            "Name",
            |row| &row.name,
            |row| html! { code { (html::name(&row.name)) } },
        )
        .text(
            "Value",
            |row| row.value.as_deref().unwrap_or_default(),
            |row| html! { code { (html::optional(row.value.as_ref())) } },
        )
        .text(
            "Source",
            |row| row.source.name(),
            |row| match row.source {
                ConfigSource::Default => html! { span.muted { "default" } },
                source => html::badge(Tone::Plain, source.name()),
            },
        )
        .column("Changes", |row| match row.is_read_only {
            true => html! { span.muted { "at a restart" } },
            false => html! { "while it runs" },
        })
        .controls(&["all"], form::checkbox("all", with_defaults, "Show defaults"))
        .render(
            visit,
            html! { p.unavailable { "This broker has only default configs." } },
        );
    Ok(Page::new(format!("Broker {id}"), command, answer.json, body)
        .tabs(broker::tabs(id))
        .into())
}
