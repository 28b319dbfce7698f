//! Aborts a transaction: through its coordinator, or in one partition if it hangs.

use cli::Invocation;
use maud::{Markup, html};

use crate::html::{self, form::Action};
use crate::link::Link;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

pub fn of_coordinated(visit: &Visit, id: &str) -> Markup {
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
    let command = Invocation::new("transaction abort").operand(id);
    let json = visit.run(&command).await?;
    let text = format!("Fenced the producer of {id}. What it had not committed is aborted.");
    Ok(Reply::done(Link::to("transactions"), text, &command, json))
}

pub fn of_hanging(visit: &Visit, topic: &str, partition: i64, start_offset: i64) -> Markup {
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
    let command = Invocation::new("transaction abort")
        .option("topic", topic)
        .option("partition", partition)
        .option("start-offset", offset);
    let json = visit.run(&command).await?;
    Ok(Reply::done(Link::to("transactions"), text, &command, json))
}
