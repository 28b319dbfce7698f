//! The configs of a topic, and their changes.

use cli::Invocation;
use config::{Applies, Owner, Property, Unit};
use maud::{Markup, html};
use serde_json::Value;

use super::readable::readable;
use super::{changes, frame};
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page, Reply};
use crate::visit::Visit;

struct Row<'a> {
    name: &'a str,
    value: Option<&'a str>,
    source: &'a str,
    is_read_only: bool,
    /// `None` if a newer broker has answered.
    property: Option<&'static Property>,
}

fn describe(topic: &str) -> Invocation {
    Invocation::new("config describe")
        .option("topic", topic)
        .flag("all")
}

pub async fn show(visit: &Visit) -> Outcome {
    let name = visit.query.required("name")?;
    let topic = visit.cluster.topic(name).await?;
    let command = describe(name);
    let (body, json) = match visit.run(&command).await {
        Ok(json) => (table(visit, name, &json), json),
        Err(failure) if visit.wants_json => return Err(failure),
        Err(failure) => (html::unavailable(&failure), Value::Null),
    };
    Ok(Page {
        json,
        ..frame::page(visit, &topic, command, body)
    }
    .into())
}

fn table(visit: &Visit, topic: &str, json: &Value) -> Markup {
    let mut rows: Vec<Row<'_>> = json.as_array().into_iter().flatten().map(Row::of).collect();
    rows.sort_by_key(|row| (!row.is_of_topic(), row.source == "default"));
    let source = |row: &Row<'_>| match row.source {
        "default" => html! { span.muted { "default" } },
        source if row.is_of_topic() => html::badge(Tone::Good, source),
        source => html::badge(Tone::Plain, source),
    };
    List::new("configs", &rows)
        .text("Config", |row| row.name, |row| html::name(row.name))
        .text("Value", |row| row.value.unwrap_or_default(), Row::value)
        .text("Source", |row| row.source, source)
        .column("Meaning", |row| html! { span.explained title=[row.documentation()] { (row.documentation().unwrap_or_default()) } })
        .column("", |row| row.buttons(visit, topic))
        .render(visit, html! {})
}

impl<'a> Row<'a> {
    fn of(config: &'a Value) -> Row<'a> {
        let name = config["name"].as_str().unwrap_or_default();
        Row {
            name,
            value: config["value"].as_str(),
            source: config["source"].as_str().unwrap_or_default(),
            is_read_only: config["read_only"] == true,
            property: config::find(Owner::Topic, name),
        }
    }

    fn is_of_topic(&self) -> bool {
        self.source == "topic"
    }

    fn documentation(&self) -> Option<&'static str> {
        self.property.map(|property| property.documentation)
    }

    fn value(&self) -> Markup {
        let Some(value) = self.value.filter(|value| !value.is_empty()) else {
            return html::none();
        };
        html! {
            code { (html::name(value)) }
            @if let Some(text) = self.property.and_then(|property| readable(property, value)) { " " span.muted { "(" (text) ")" } }
        }
    }

    fn buttons(&self, visit: &Visit, topic: &str) -> Markup {
        if self.is_read_only {
            return html! {};
        }
        let to = |path| Link::to(path).with("name", topic).with("config", self.name);
        let hint = match self.property.map(|property| property.unit) {
            Some(Unit::Milliseconds) => "Milliseconds, or with a unit: 90s, 12h, 7d.",
            Some(Unit::Bytes) => "Bytes, or with a unit: 2MB, 1GiB.",
            _ => "",
        };
        let change = html! {
            @if let Some(documentation) = self.documentation() { p.muted { (documentation) } }
            @if let Some(Applies::AcceptedNoEffect(why)) = self.property.map(|property| property.applies) {
                (html::banner(Tone::Warn, html! { "It has no effect in ringlog: " (why) }))
            }
            (form::field("Value", form::text("value", self.value.unwrap_or_default(), ""), hint))
        };
        let reset =
            html! { p { "The topic then follows the brokers' value. A shorter retention deletes records." } };
        html! {
            @if self.is_of_topic() {
                (Action::new("Reset", to("topic-config-unset")).dialog(visit, &format!("Reset {}", self.name), reset))
            }
            (Action::new("Change", to("topic-config-set")).dialog(visit, &format!("Change {}", self.name), change))
        }
    }
}

pub async fn set(visit: &Visit) -> Outcome {
    let config = visit.query.required("config")?;
    let value = visit.form.exact("value").unwrap_or_default().trim();
    let command = Invocation::new("config set").operand(format!("{config}={value}"));
    alter(visit, command, format!("Changed {config}.")).await
}

pub async fn unset(visit: &Visit) -> Outcome {
    let config = visit.query.required("config")?;
    alter(
        visit,
        Invocation::new("config unset").operand(config),
        format!("Reset {config}."),
    )
    .await
}

async fn alter(visit: &Visit, command: Invocation, text: String) -> Outcome {
    let topic = visit.query.required("name")?;
    let (command, describe) = (command.option("topic", topic), describe(topic));
    let before = visit.run(&describe).await.ok();
    let json = visit.run(&command).await?;
    changes::await_visible(async || before.is_none() || visit.run(&describe).await.ok() != before).await;
    Ok(Reply::done(
        Link::to("topic-configs").with("name", topic),
        text,
        &command,
        json,
    ))
}
