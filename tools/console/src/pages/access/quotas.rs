//! Quotas, and the clients that they throttle now.

use client::{Activity, Throttled};
use futures_util::future::join;
use maud::{Html, html};
use operations::quota::{self, Entity, IP, PARTS, Quota, parse_quota, quota_names};
use operations::{Operation, number};

use super::tabs;
use crate::failure::Failure;
use crate::fields::parsed;
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, UNCHANGED};
use crate::visit::Visit;

/// The labels of [`PARTS`]. The fields of a form are named like their flags.
const LABELS: [&str; 3] = ["User", "Client id", "Address"];

pub async fn show(visit: &Visit) -> Outcome {
    let command = quota::List::default();
    let (listed, activity) = join(visit.run(&command), visit.cluster.activity()).await;
    let throttled = match activity {
        Ok(activity) => throttled(visit, &activity),
        Err(error) => html! { div #list-clients data-live { (html::unavailable(&error.into())) } },
    };
    let mut page = match listed {
        Ok(answer) => {
            let body = table(visit, &answer.value);
            tabs::page(visit, command, answer.json, body).actions(dialog(visit))
        }
        Err(failure) => tabs::refused(visit, command, failure)?,
    };
    page.body = html! { (page.body) (html::section("Throttled now", throttled)) };
    Ok(page.live().into())
}

fn table<'a>(visit: &'a Visit, quotas: &'a [Quota]) -> Html {
    let advice = html! {
        p { "A quota limits what a user or an application may use of each broker. A client above it is slowed down, and loses nothing." }
        (html::command_line("ringlog quota set --user alice producer_byte_rate=10MB"))
    };
    let mut list = List::new("quotas", quotas);
    for (label, (part, _)) in LABELS.into_iter().zip(PARTS) {
        let name = move |row: &'a Quota| row.entity.0.get(part).map(Option::as_deref);
        let cell = move |row| match name(row) {
            Some(None) => html::badge(Tone::Plain, "default"),
            Some(Some("")) => html::badge(Tone::Plain, "empty"),
            name => html::optional(name.flatten()),
        };
        list = list.text(label, move |row| name(row).flatten().unwrap_or_default(), cell);
    }
    list.word("Quota", |row| &row.key, |row| html::name(&row.key))
        .number_as("Limit", |row| Some(row.value as u64), limit)
        .column("", |row| buttons(visit, row))
        .render(visit, html::empty("No quotas yet", advice))
}

fn limit(row: &Quota) -> Html {
    let value = quota::number(row.value);
    match (row.key.as_str(), value.as_u64()) {
        ("producer_byte_rate" | "consumer_byte_rate", Some(bytes)) => html! {
            span title={ (number::grouped(bytes)) " bytes per second" } { (html::bytes_per_second(bytes)) }
        },
        ("request_percentage", _) => html! { (value) " % of a core" },
        _ => html! { (value) "/s" },
    }
}

fn limit_field(value: &str) -> Html {
    let hint = "Bytes per second (also 10MB), per cent of one core, or partitions or connections per second.";
    form::field("Limit", form::required("value", value, "10MB"), hint)
}

fn dialog(visit: &Visit) -> Html {
    let fields = html! {
        p.muted { "Name a user, a client id, or both. A default applies to each one without a quota of its own. An address has only connection_creation_rate." }
        @for (label, (part, default)) in LABELS.into_iter().zip(PARTS) {
            div.pair.level {
                (form::field(label, form::text(part, "", ""), ""))
                (form::checkbox(default, false, &format!("Default {}", label.to_ascii_lowercase())))
            }
        }
        (form::field("Quota", form::select("quota", "", quota_names().into_iter().map(|quota| (quota, quota))), ""))
        (limit_field(""))
    };
    Action::new("Set quota", Link::to("set-quota"))
        .primary()
        .dialog(visit, "Set a quota", fields)
}

fn buttons(visit: &Visit, row: &Quota) -> Html {
    let quota = &row.key;
    let to = |path| {
        let link = Link::to(path).with("quota", quota);
        PARTS
            .into_iter()
            .fold(link, |link, (part, default)| match row.entity.0.get(part) {
                Some(Some(name)) => link.with(part, name),
                Some(None) => link.with(default, 1),
                None => link,
            })
    };
    let warning = html! { p { "A less specific quota applies to these clients then, or none." } };
    let remove = Action::new("Remove", to("remove-quota")).destructive();
    html! {
        (Action::new("Change", to("set-quota")).dialog(visit, &format!("Change {quota}"), limit_field(&quota::number(row.value).to_string())))
        (remove.dialog(visit, &format!("Remove {quota}?"), warning))
    }
}

fn throttled(visit: &Visit, activity: &Activity) -> Html {
    fn name(name: &Option<String>) -> Html {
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
fn entity(visit: &Visit) -> Result<Entity, Failure> {
    let mut entity = Entity::default();
    for (part, default) in PARTS {
        let is_default = visit.query.has(default) || visit.form.has(default);
        match visit.query.exact(part).or(visit.form.get(part)) {
            None if !is_default => {}
            Some(_) if is_default => {
                return Err(Failure::usage(format!(
                    "the argument '--{part}' cannot be used with '--{default}'"
                )));
            }
            name => drop(entity.0.insert(part.to_owned(), name.map(str::to_owned))),
        }
    }
    match entity.0.len() {
        0 => Err(Failure::usage(
            "name a user, a client id or an address, or choose a default",
        )),
        2.. if entity.0.contains_key(IP) => Err(Failure::usage(
            "an address cannot be used with a user or a client id",
        )),
        _ => Ok(entity),
    }
}

pub async fn set(visit: &Visit) -> Outcome {
    let fields = if visit.query.has("quota") {
        &visit.query
    } else {
        &visit.form
    };
    let (quota, value) = (fields.required("quota")?, visit.form.required("value")?.trim());
    let entity = entity(visit)?;
    let quotas = vec![parsed(
        "<QUOTA=VALUE>...",
        &format!("{quota}={value}"),
        parse_quota,
    )?];
    let command = quota::Set { quotas, entity };
    change(visit, command, format!("Set {quota}.")).await
}

pub async fn remove(visit: &Visit) -> Outcome {
    let quota = visit.query.required("quota")?;
    let command = quota::Remove {
        quotas: vec![quota.to_owned()],
        entity: entity(visit)?,
    };
    change(visit, command, format!("Removed {quota}.")).await
}

async fn change(visit: &Visit, command: impl Operation<Output = usize>, text: String) -> Outcome {
    let answer = visit.run(&command).await?;
    let text = if answer.value == 0 {
        UNCHANGED.to_owned()
    } else {
        text
    };
    tabs::done("quotas", text, command, answer)
}
