//! Quotas, and the clients that they throttle now.

use cli::Invocation;
use cli::output::number;
use client::{Activity, Throttled};
use futures_util::future::join;
use maud::{Markup, html};
use serde_json::Value;

use super::tabs;
use crate::failure::Failure;
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone, items};
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

/// The parts of an entity: the label, the flag with a name, and the flag for the default. Fields are named like the flags.
const PARTS: [(&str, &str, &str); 3] = [
    ("User", "user", "default-user"),
    ("Client id", "client-id", "default-client-id"),
    ("Address", "ip", "default-ip"),
];
const QUOTAS: [&str; 5] = [
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
];

pub async fn show(visit: &Visit) -> Outcome {
    let command = Invocation::new("quota list");
    let (listed, activity) = join(visit.run(&command), visit.cluster.activity()).await;
    let throttled = match activity {
        Ok(activity) => throttled(visit, &activity),
        Err(error) => html! { div #list-clients data-live { (html::unavailable(&error.into())) } },
    };
    let mut page = match listed {
        Ok(json) => {
            let body = table(visit, items(&json));
            tabs::page(visit, command, json, body).actions(dialog(visit))
        }
        Err(failure) => tabs::refused(visit, command, failure)?,
    };
    page.body = html! { (page.body) (html::section("Throttled now", throttled)) };
    Ok(page.live().into())
}

fn table<'a>(visit: &'a Visit, quotas: &'a [Value]) -> Markup {
    let advice = html! {
        p { "A quota limits what a user or an application may use of each broker. A client above it is slowed down, and loses nothing." }
        (html::command_line("ringlog quota set --user alice producer_byte_rate=10MB"))
    };
    let mut list = List::new("quotas", quotas);
    for (label, part, _) in PARTS {
        let cell = move |row: &Value| match row["entity"].get(part) {
            Some(Value::Null) => html::badge(Tone::Plain, "default"),
            Some(name) if name == "" => html::badge(Tone::Plain, "empty"),
            Some(name) => html::value(name),
            None => html::none(),
        };
        list = list.text(label, move |row| html::text(&row["entity"][part]), cell);
    }
    list.word(
        "Quota",
        |row| html::text(&row["quota"]),
        |row| html::value(&row["quota"]),
    )
    .number_as(
        "Limit",
        |row| row["value"].as_f64().map(|value| value as u64),
        limit,
    )
    .column("", |row| buttons(visit, row))
    .render(visit, html::empty("No quotas yet", advice))
}

fn limit(row: &Value) -> Markup {
    let value = &row["value"];
    match (html::text(&row["quota"]), value.as_u64()) {
        ("producer_byte_rate" | "consumer_byte_rate", Some(bytes)) => html! {
            span title={ (number::grouped(bytes)) " bytes per second" } { (html::bytes_per_second(bytes)) }
        },
        ("request_percentage", _) => html! { (html::value(value)) " % of a core" },
        _ => html! { (html::value(value)) "/s" },
    }
}

fn limit_field(value: &str) -> Markup {
    let hint = "Bytes per second (also 10MB), per cent of one core, or partitions or connections per second.";
    form::field("Limit", form::required("value", value, "10MB"), hint)
}

fn dialog(visit: &Visit) -> Markup {
    let fields = html! {
        p.muted { "Name a user, a client id, or both. A default applies to each one without a quota of its own. An address has only connection_creation_rate." }
        @for (label, part, default) in PARTS {
            div.pair.level {
                (form::field(label, form::text(part, "", ""), ""))
                (form::checkbox(default, false, &format!("Default {}", label.to_ascii_lowercase())))
            }
        }
        (form::field("Quota", form::select("quota", "", QUOTAS.map(|quota| (quota, quota))), ""))
        (limit_field(""))
    };
    Action::new("Set quota", Link::to("set-quota"))
        .primary()
        .dialog(visit, "Set a quota", fields)
}

fn buttons(visit: &Visit, row: &Value) -> Markup {
    let quota = html::text(&row["quota"]);
    let to = |path| {
        let link = Link::to(path).with("quota", quota);
        PARTS
            .into_iter()
            .fold(link, |link, (_, part, default)| match row["entity"].get(part) {
                Some(Value::String(name)) => link.with(part, name),
                Some(_) => link.with(default, 1),
                None => link,
            })
    };
    let warning = html! { p { "A less specific quota applies to these clients then, or none." } };
    let remove = Action::new("Remove", to("remove-quota")).destructive();
    html! {
        (Action::new("Change", to("set-quota")).dialog(visit, &format!("Change {quota}"), limit_field(&row["value"].to_string())))
        (remove.dialog(visit, &format!("Remove {quota}?"), warning))
    }
}

fn throttled(visit: &Visit, activity: &Activity) -> Markup {
    fn name(name: &Option<String>) -> Markup {
        name.as_deref().map_or_else(html::none, html::name)
    }
    let clients: Vec<(i32, &Throttled)> = activity.throttled().collect();
    List::new("clients", &clients)
        .text(
            "User",
            |(_, client)| client.user.as_deref().unwrap_or_default(),
            |(_, client)| name(&client.user),
        )
        .text(
            "Client id",
            |(_, client)| client.client_id.as_deref().unwrap_or_default(),
            |(_, client)| name(&client.client_id),
        )
        .word(
            "Quota",
            |(_, client)| &client.quota,
            |(_, client)| html::name(&client.quota),
        )
        .number(
            "Broker",
            |(broker, _)| u64::try_from(*broker).ok(),
            |id| id.to_string(),
        )
        .number("Last delay", |(_, client)| Some(client.delay_ms), html::duration)
        .number("All delays", |(_, client)| Some(client.total_ms), html::duration)
        .sorted_by("All delays")
        .render(visit, html! { p.unavailable { "No client is throttled." } })
}

/// A row's button names its entity in the query, where an empty client id is a name. The dialog leaves unused fields empty.
fn with_entity(command: Invocation, visit: &Visit) -> Result<Invocation, Failure> {
    let named = PARTS
        .into_iter()
        .fold(command.clone(), |command, (_, part, default)| {
            command
                .options(part, visit.query.exact(part).or(visit.form.get(part)))
                .flag_if(visit.query.has(default) || visit.form.has(default), default)
        });
    if named == command {
        return Err(Failure::usage(
            "name a user, a client id or an address, or choose a default",
        ));
    }
    Ok(named)
}

pub async fn set(visit: &Visit) -> Outcome {
    let fields = if visit.query.has("quota") {
        &visit.query
    } else {
        &visit.form
    };
    let (quota, value) = (fields.required("quota")?, visit.form.required("value")?.trim());
    let command = with_entity(Invocation::new("quota set"), visit)?.operand(format!("{quota}={value}"));
    let json = visit.run(&command).await?;
    Ok(tabs::done("quotas", format!("Set {quota}."), &command, json))
}

pub async fn remove(visit: &Visit) -> Outcome {
    let quota = visit.query.required("quota")?;
    let command = with_entity(Invocation::new("quota remove"), visit)?.operand(quota);
    let json = visit.run(&command).await?;
    Ok(tabs::done("quotas", format!("Removed {quota}."), &command, json))
}
