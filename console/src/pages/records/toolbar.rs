//! The form above the records.

use client::{Isolation, Topic};
use maud::{Markup, html};

use super::decode::Decoder;
use super::query::{COUNT_DEFAULT, COUNT_MAX, Query};
use crate::html::form;
use crate::link::Link;

/// Among more partitions, typing the number is quicker than a list.
const LISTED_PARTITIONS_MAX: usize = 100;

pub fn form(query: &Query, topic: &Topic) -> Markup {
    let text = html! {
        input type="search" name="text" value=(query.typed("text")) placeholder="in keys, values and headers"
            autocomplete="off" spellcheck="false";
    };
    let from = html! {
        input name="from" value=(query.typed("from")) placeholder="offset, time or -1h" list="records-places" autocomplete="off";
    };
    let decoders = |name, chosen: Option<Decoder>| {
        let all = Decoder::ALL.map(|decoder| (decoder.name(), decoder.label()));
        form::select(
            name,
            chosen.map_or("", Decoder::name),
            [(
                "",
                if query.schemas.is_some() {
                    "schema or guess"
                } else {
                    "guess"
                },
            )]
            .into_iter()
            .chain(all),
        )
    };
    let mut counts = vec![COUNT_DEFAULT, 200, COUNT_MAX, query.count];
    counts.sort_unstable();
    counts.dedup();
    let value_of = |count| {
        if count == COUNT_DEFAULT {
            String::new()
        } else {
            format!("{count}")
        }
    };
    let counts = counts.into_iter().map(|count| (value_of(count), count));
    html! {
        form.records-query role="search" action=(Link::to("records")) {
            (Link::records(&query.topic).hidden_fields())
            div.records-filters {
                (form::field("Text", text, ""))
                (form::field("Key", form::text("key", query.typed("key"), "the whole key"), ""))
                (form::field("Partition", partitions(topic, query.partition, "all"), ""))
                (form::field("From", from, ""))
                button.primary { "Find" }
            }
            datalist #records-places { @for place in ["earliest", "-15m", "-1h", "-1d"] { option value=(place) {} } }
            div.records-options {
                label { "Show" (form::select("count", &value_of(query.count), counts)) }
                label { "Keys as" (decoders("key-as", query.key_as)) }
                label { "Values as" (decoders("value-as", query.value_as)) }
                (form::checkbox("committed", query.isolation == Isolation::ReadCommitted, "Committed only"))
            }
        }
    }
}

/// The field `partition`. `without` says what it means to choose none.
pub fn partitions(topic: &Topic, chosen: Option<i32>, without: &str) -> Markup {
    let chosen = chosen.map(|partition| partition.to_string()).unwrap_or_default();
    if topic.partitions.len() > LISTED_PARTITIONS_MAX {
        return form::text("partition", &chosen, without);
    }
    let each = topic
        .indexes()
        .into_iter()
        .map(|index| (index.to_string(), index.to_string()));
    form::select(
        "partition",
        &chosen,
        [(String::new(), without.to_owned())].into_iter().chain(each),
    )
}
