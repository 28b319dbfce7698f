//! The configs of a topic, and their changes.

use client::{ConfigEntry, ConfigSource, Resource};
use config::{Applies, Owner, Property, Unit};
use maud::{Html, html};
use operations::arguments::parse_pair;
use operations::{Answer, Context, Error, Operation, configs};
use serde_json::Value;
use types::LeanSort;

use super::readable::readable;
use super::{changes, frame};
use crate::fields::argument;
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page, Reply, UNCHANGED};
use crate::visit::Visit;

struct Row<'a> {
    name: &'a str,
    value: Option<&'a str>,
    source: ConfigSource,
    is_read_only: bool,
    /// `None` if a newer broker has answered.
    property: Option<&'static Property>,
}

fn describe(topic: &str) -> configs::Describe {
    configs::Describe {
        resource: Resource::Topic(topic.to_owned()),
        all: true,
    }
}

pub async fn show(visit: &Visit) -> Outcome {
    let name = visit.query.required("name")?;
    let topic = visit.cluster.topic(name).await?;
    let command = describe(name);
    let (body, json) = match visit.run(&command).await {
        Ok(answer) => (table(visit, name, &answer.value), answer.json),
        Err(failure) if visit.wants_json => return Err(failure),
        Err(failure) => (html::unavailable(&failure), Value::Null),
    };
    Ok(Page {
        json,
        ..frame::page(visit, &topic, command, body).await
    }
    .into())
}

fn table(visit: &Visit, topic: &str, configs: &[ConfigEntry]) -> Html {
    let mut rows: Vec<Row<'_>> = configs.iter().map(Row::of).collect();
    rows.lean_sort_by_key(|row| (!row.is_of_topic(), row.source == ConfigSource::Default));
    let source = |row: &Row<'_>| match row.source {
        ConfigSource::Default => html! { span.muted { "default" } },
        source if row.is_of_topic() => html::badge(Tone::Good, source.name()),
        source => html::badge(Tone::Plain, source.name()),
    };
    List::new("configs", &rows)
        .text("Config", |row| row.name, |row| html::name(row.name))
        .text("Value", |row| row.value.unwrap_or_default(), Row::value)
        .text("Source", |row| row.source.name(), source)
        .column("Meaning", |row| html! { span.explained title=[row.documentation()] { (row.documentation().unwrap_or_default()) } })
        .column("", |row| row.buttons(visit, topic))
        .render(visit, html! {})
}

impl<'a> Row<'a> {
    fn of(config: &'a ConfigEntry) -> Row<'a> {
        let name = &config.name;
        Row {
            name,
            value: config.value.as_deref(),
            source: config.source,
            is_read_only: config.is_read_only,
            property: config::find(Owner::Topic, name),
        }
    }

    fn is_of_topic(&self) -> bool {
        self.source == ConfigSource::Topic
    }

    fn documentation(&self) -> Option<&'static str> {
        self.property.map(|property| property.documentation)
    }

    fn value(&self) -> Html {
        let Some(value) = self.value.filter(|value| !value.is_empty()) else {
            return html::none();
        };
        html! {
            code { (html::name(value)) }
            @if let Some(text) = self.property.and_then(|property| readable(property, value)) { " " span.muted { "(" (text) ")" } }
        }
    }

    fn buttons(&self, visit: &Visit, topic: &str) -> Html {
        if self.is_read_only {
            return html! {};
        }
        let to = |path| Link::to(path).with("name", topic).with("config", self.name);
        let hint = match self.property.map(|property| property.unit) {
            Some(Unit::Milliseconds) => "Milliseconds, or with a unit: 90s, 12h, 7d.",
            Some(Unit::Bytes) => "Bytes, or with a unit: 2MB, 1GiB.",
            _ => "",
        };
        let confirmation = html! {
            @if configs::may_delete_records(self.name) {
                (form::field("If this deletes more records, type the topic's name", form::text("confirm", "", ""), ""))
            }
        };
        let change = html! {
            @if let Some(documentation) = self.documentation() { p.muted { (documentation) } }
            @if let Some(Applies::AcceptedNoEffect(why)) = self.property.map(|property| property.applies) {
                (html::banner(Tone::Warn, html! { "It has no effect in ringlog: " (why) }))
            }
            (form::field("Value", form::text("value", self.value.unwrap_or_default(), ""), hint))
            (confirmation)
        };
        let reset = html! { p { "The topic then follows the brokers' value." } (confirmation) };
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
    let configs = vec![argument(
        "<KEY=VALUE>...",
        &format!("{config}={value}"),
        parse_pair,
    )?];
    let command = |resource| configs::Set {
        configs,
        resource,
        dry_run: false,
    };
    alter(visit, command, format!("Changed {config}.")).await
}

pub async fn unset(visit: &Visit) -> Outcome {
    let config = visit.query.required("config")?;
    let command = |resource| configs::Unset {
        configs: vec![config.to_owned()],
        resource,
        dry_run: false,
    };
    alter(visit, command, format!("Reset {config}.")).await
}

async fn alter<O: Operation<Output = usize>>(
    visit: &Visit,
    command: impl FnOnce(Resource) -> O,
    text: String,
) -> Outcome {
    let topic = visit.query.required("name")?;
    let (command, describe) = (command(Resource::Topic(topic.to_owned())), describe(topic));
    let look = async || visit.run(&describe).await.ok().map(|answer| answer.json);
    let before = look().await;
    // Only the dialogs send this field. A script is not asked, as on the command line.
    let is_confirmed = visit
        .form
        .exact("confirm")
        .is_none_or(|typed| typed.trim() == topic);
    let context = Context {
        confirm: &|change| match is_confirmed {
            true => Ok(()),
            false => Err(Error::Usage(format!(
                "{change}? Nothing was changed: type \"{topic}\" to confirm"
            ))),
        },
        ..Context::unattended(&visit.cluster)
    };
    let Answer {
        value: count, json, ..
    } = command.run(context).await?;
    changes::await_visible(async || count == 0 || before.is_none() || look().await != before).await;
    let text = if count == 0 { UNCHANGED.to_owned() } else { text };
    Ok(Reply::done(
        Link::to("topic-configs").with("name", topic),
        text,
        &command,
        json,
    ))
}
