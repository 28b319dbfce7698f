//! Aborts a transaction: through its coordinator, or in one partition if it hangs.

use maud::{Html, html};
use operations::transaction::Abort;

use crate::fields::argument;
use crate::html;
use crate::html::form::Action;
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

pub fn of_coordinated(visit: &Visit, id: &str) -> Html {
    let warning = html! {
        p { "The transaction that " b { (html::name(id)) } " has open at that moment is aborted in all its partitions. "
            "Consumers of committed records will never see its records." }
        p { "Its producer is fenced: it fails, and must be started again. This cannot be undone." }
    };
    let action = Action::new("Abort", Link::to("transaction-abort").with("id", id));
    action.destructive().dialog(visit, "Abort a transaction", warning)
}

pub async fn coordinated(visit: &Visit) -> Outcome {
    let id = visit.query.required("id")?;
    let command = Abort {
        id: Some(id.to_owned()),
        ..Abort::default()
    };
    let text = format!("Fenced the producer of {id}. What it had not committed is aborted.");
    visit.change(command, Link::to("transactions"), text).await
}

pub fn of_hanging(visit: &Visit, topic: &str, partition: i64, start_offset: i64) -> Html {
    let warning = html! {
        p { "The transaction at offset " (start_offset) " of " b { (html::name(topic)) "-" (partition) } " is aborted in this partition only. "
            "Consumers of committed records then go on, and never see its records." }
        p { "If it is committed in other partitions, they see only a part of it. This cannot be undone." }
        p.muted { "A transaction also seems to hang if you may not describe its transactional id." }
    };
    let to = Link::to("transaction-abort-hanging")
        .with("topic", topic)
        .with("partition", partition)
        .with("offset", start_offset);
    Action::new("Abort", to)
        .destructive()
        .dialog(visit, "Abort a hanging transaction", warning)
}

pub async fn hanging(visit: &Visit) -> Outcome {
    let given = |field| visit.query.required(field);
    let (topic, partition, offset) = (given("topic")?, given("partition")?, given("offset")?);
    let text = format!("Aborted the transaction at offset {offset} of {topic}-{partition}.");
    let command = Abort {
        id: None,
        topic: Some(topic.to_owned()),
        partition: Some(argument("--partition <PARTITION>", partition, str::parse)?),
        start_offset: Some(argument("--start-offset <OFFSET>", offset, str::parse)?),
    };
    visit.change(command, Link::to("transactions"), text).await
}
