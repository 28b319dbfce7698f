//! The form above the records.

use client::Topic;
use maud::{Html, html};

use super::decode::Decoder;
use super::query::{COUNT_DEFAULT, COUNT_MAX, ignores_case};
use crate::html::form;
use crate::link::Link;
use crate::visit::Visit;

/// Among more partitions, typing the number is quicker than a list.
const LISTED_PARTITIONS_MAX: usize = 100;

const EXAMPLES: [(&str, &str); 11] = [
    ("status=paid", "equal, in any case; == is exact"),
    ("status!=paid", "not equal, or missing"),
    ("amount>=100", "also <, <= and >"),
    ("created>2026-01-31", "times and texts are ordered, too"),
    ("name~\"ada l\"", "contains; !~ does not"),
    ("customer.city=Oslo", "a nested field"),
    ("items.sku=a7", "any element; items[0].sku is the first"),
    ("coupon=null", "null, or missing"),
    ("key.id=7 header.try>2", "the key and a header; both must hold"),
    ("a=1 or b=2", "one must hold"),
    ("value=null", "tombstones"),
];

/// Shows the fields as they were typed, also wrong ones. `refusal` says what is wrong.
pub fn form(visit: &Visit, topic: &Topic, refusal: Option<&str>) -> Html {
    let fields = &visit.query;
    let typed = |name| fields.get(name).unwrap_or_default();
    let text = html! {
        input type="search" name="text" value=(typed("text")) placeholder="in keys, values and headers"
            autocomplete="off" spellcheck="false";
    };
    let filter = form::text("filter", typed("filter"), "status=paid amount>100");
    let from = html! {
        input name="from" value=(typed("from")) placeholder="offset, time or -1h" list="records-places" autocomplete="off";
    };
    let decoders = |name| {
        let all = Decoder::ALL.map(|decoder| (decoder.name(), decoder.label()));
        form::select(
            name,
            typed(name),
            [(
                "",
                if visit.has_registry {
                    "schema or guess"
                } else {
                    "guess"
                },
            )]
            .into_iter()
            .chain(all),
        )
    };
    let count = typed("count")
        .parse()
        .unwrap_or(COUNT_DEFAULT)
        .clamp(1, COUNT_MAX);
    let mut counts = vec![COUNT_DEFAULT, 200, COUNT_MAX, count];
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
            (Link::records(&topic.name).hidden_fields())
            @if fields.has("live") { input type="hidden" name="live" value="1"; }
            div.records-filters {
                (form::field("Text", text, ""))
                (form::field("Fields", filter, ""))
                (form::field("Key", form::text("key", typed("key"), "the whole key"), ""))
                (form::field("Partition", partitions(topic, typed("partition").trim().parse().ok(), "all"), ""))
                (form::field("From", from, ""))
                (form::field("Until", form::text("until", typed("until"), "offset, time or -5m"), ""))
                (form::field("Columns", form::text("columns", typed("columns"), "status, customer.city"), ""))
                button.primary { "Find" }
            }
            datalist #records-places { @for place in ["earliest", "-15m", "-1h", "-1d"] { option value=(place) {} } }
            div.records-options {
                label { "Show" (form::select("count", &value_of(count), counts)) }
                label { "Keys as" (decoders("key-as")) }
                label { "Values as" (decoders("value-as")) }
                (form::checkbox("ignore-case", ignores_case(fields), "Ignore case"))
                (form::checkbox("committed", fields.has("committed"), "Committed only"))
                button.link type="button" popovertarget="records-syntax" { "How to filter by fields" }
            }
            @if let Some(refusal) = refusal { div.banner.bad role="alert" { (crate::html::name(refusal)) } }
        }
        div #records-syntax .dialog popover role="dialog" aria-label="How to filter by fields" {
            h2 { "How to filter by fields" }
            p { "The filter reads JSON, Avro and Protobuf." }
            dl { @for (example, meaning) in EXAMPLES { dt { code { (example) } } dd { (meaning) } } }
            div.buttons { button type="button" popovertarget="records-syntax" popovertargetaction="hide" { "Close" } }
        }
    }
}

/// The field `partition`. `without` says what it means to choose none.
pub fn partitions(topic: &Topic, chosen: Option<i32>, without: &str) -> Html {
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
