//! The configs of one broker, and where their values come from.

use cli::Invocation;
use http::StatusCode;
use maud::html;
use serde_json::Value;

use super::broker;
use crate::failure::Failure;
use crate::html::list::List;
use crate::html::{self, Tone, form};
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let (id, with_defaults) = (broker::id(visit)?, visit.query.has("all"));
    let command = Invocation::new("config describe")
        .option("broker", id)
        .flag_if(with_defaults, "all");
    // The command would wait for a broker that is down to come back.
    let json = reactor::timeout(2 * visit.cluster.broker_timeout(), visit.run(&command)).await;
    let json = json.map_err(|_| {
        let message = format!("broker {id} does not answer, and only it knows its configs");
        Failure::new(StatusCode::SERVICE_UNAVAILABLE, "UNREACHABLE", message)
    })??;
    let body = List::new("configs", json.as_array().into_iter().flatten())
        .text(
            "Name",
            |row| text(row, "name"),
            |row| html! { code { (html::value(&row["name"])) } },
        )
        .text(
            "Value",
            |row| text(row, "value"),
            |row| html! { code { (html::value(&row["value"])) } },
        )
        .text(
            "Source",
            |row| text(row, "source"),
            |row| match text(row, "source") {
                "default" => html! { span.muted { "default" } },
                source => html::badge(Tone::Plain, source),
            },
        )
        .column("Changes", |row| match row["read_only"] == true {
            true => html! { span.muted { "at a restart" } },
            false => html! { "while it runs" },
        })
        .controls(&["all"], form::checkbox("all", with_defaults, "Show defaults"))
        .render(
            visit,
            html! { p.unavailable { "This broker has only default configs." } },
        );
    Ok(Page::new(format!("Broker {id}"), command, json, body)
        .tabs(broker::tabs(id))
        .into())
}

fn text<'a>(row: &'a Value, key: &str) -> &'a str {
    row[key].as_str().unwrap_or_default()
}
