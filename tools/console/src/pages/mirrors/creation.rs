//! Creates a link, with the report of a check as its preview.
//!
//! The check is a POST, although it changes nothing. It makes a broker connect to an address with credentials, and a link on another
//! site must not be able to do that.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use maud::{Html, html};
use mirror::CheckReport;
use operations::mirror::{
    Check, Create, Source, findings, parse_config_name, parse_source, parse_throttle, text,
};
use operations::{Answer, Context, Operation, number};

use super::parts;
use crate::failure::Failure;
use crate::fields::{Fields, argument, parsed};
use crate::html;
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::link::Link;
use crate::reply::{Outcome, Page, Reply};
use crate::visit::Visit;

/// The default of the commands. A check ends within it.
const SOURCE_TIMEOUT: Duration = Duration::from_secs(30);
/// The fields of [`dialog`].
const SETTINGS: [&str; 6] = ["source", "config", "topics", "exclude", "throttle", "no-acls"];

/// The session's last check.
#[derive(Default)]
struct Last(RefCell<Option<Rc<Checked>>>);

struct Checked {
    command: Check,
    answer: Answer<CheckReport>,
    /// The change that creates the link. It has the checked settings in its query, so a later check does not alter an open page.
    creation: Link,
}

pub fn dialog(visit: &Visit) -> Html {
    let patterns = "Regular expressions for whole names, separated by commas or blanks.";
    let fields = html! {
        (form::field("Source", form::required("source", "", "kafka:9092"),
            "Brokers of the other cluster, as this cluster's brokers reach them."))
        (form::field("Client properties", form::text("config", "", "none"),
            "For TLS and authentication: the name of a file in ringlog.mirror.config.dir on each broker."))
        (form::field("Only these topics", form::text("topics", "", "all topics"), patterns))
        (form::field("Not these topics", form::text("exclude", "", ""), patterns))
        (form::field("Throttle", form::text("throttle", "", "none"), "Bytes per second on each broker, like 50MB."))
        (form::checkbox("no-acls", false, "Copy the records without their ACLs"))
    };
    let action = Action::new("Check a source", Link::to("mirror-check"));
    action
        .primary()
        .dialog(visit, "Check a source for a new link", fields)
}

fn command(fields: &Fields) -> Result<Check, Failure> {
    let given = |field| fields.get(field).map(str::trim).filter(|value| !value.is_empty());
    let patterns = |field| Vec::from_iter(given(field).map(str::to_owned));
    let config_file =
        given("config").map(|name| argument("--source-config <FILE_NAME>", name, parse_config_name));
    let throttle = given("throttle").map(|rate| parsed("--throttle <RATE>", rate, parse_throttle));
    let source = Source {
        addresses: parsed(
            "--source <HOST:PORT>",
            fields.required("source")?.trim(),
            parse_source,
        )?,
        config_file: config_file.transpose()?,
        topics: patterns("topics"),
        excluded_topics: patterns("exclude"),
        throttle: throttle.transpose()?,
        failback: false,
        no_acls: fields.has("no-acls"),
    };
    Ok(Check { source })
}

pub async fn check(visit: &Visit) -> Outcome {
    let command = command(&visit.form)?;
    let answer = run_beside(visit, &command).await?;
    let reply = Reply::done(
        Link::to("mirror-check"),
        "Checked the source.",
        &command,
        answer.json.clone(),
    );
    let settings = visit.form.iter().filter(|(name, _)| SETTINGS.contains(name));
    let creation = settings.fold(Link::to("mirror-create"), |to, (name, value)| to.and(name, value));
    let checked = Checked {
        command,
        answer,
        creation,
    };
    visit.memory.of::<Last>().0.replace(Some(Rc::new(checked)));
    Ok(reply)
}

pub async fn show(visit: &Visit) -> Outcome {
    let checked = visit.memory.of::<Last>().0.borrow().clone();
    let checked = checked
        .ok_or_else(|| Failure::not_found("this session has no check: begin one on the page Mirrors"))?;
    let report = &checked.answer.value;
    let facts = [
        (
            "Source",
            html::name(&checked.command.source.addresses.value.to_string()),
        ),
        ("Its cluster id", html::name(&report.source_cluster_id)),
        ("To copy", html::name(&text::carried(report))),
        ("Size", html::name(&text::size(report))),
        ("First copy", html::name(&text::copy_time(report))),
    ];
    let name = form::field(
        "Name of the link",
        form::required("name", "", "old"),
        "The copy begins at once.",
    );
    let topics = List::new("topics", &report.topics)
        .text("Topic", |topic| &topic.name, |topic| html::name(&topic.name))
        .number(
            "Partitions",
            |topic| Some(topic.partition_count.into()),
            number::grouped,
        )
        .number(
            "Replicas",
            |topic| topic.replication_factor.try_into().ok(),
            number::grouped,
        )
        .number("Records", |topic| Some(topic.record_count), number::grouped)
        .number("Size", |topic| Some(topic.bytes), number::bytes)
        .ahead();
    let body = html! {
        (html::facts(&facts))
        (parts::findings(&findings::of_check(report)))
        @if visit.rights.may_change { div.card { (Action::new("Create link", checked.creation.clone()).inline(visit, name)) } }
        (topics.render(visit, html! {}))
    };
    let page = Page::new("New link", &checked.command, checked.answer.json.clone(), body);
    Ok(page.summary(html! { "Preview: nothing is copied yet" }).into())
}

pub async fn create(visit: &Visit) -> Outcome {
    let name = visit.form.required("name")?.trim();
    let command = Create {
        name: name.to_owned(),
        ..command(&visit.query)?.creation()
    };
    let answer = run_beside(visit, &command).await?;
    visit.memory.of::<Last>().0.take();
    let text = match answer.value.is_new {
        true => format!("Created the link {name}."),
        false => format!("The link {name} exists already with these settings."),
    };
    Ok(Reply::done(Link::mirror(name), text, &command, answer.json))
}

/// The broker waits for the source, and the session's other pages must not wait behind it.
async fn run_beside<O: Operation>(visit: &Visit, operation: &O) -> Result<Answer<O::Output>, Failure> {
    let cluster = visit.cluster.beside(SOURCE_TIMEOUT);
    Ok(operation.run(Context::unattended(&cluster)).await?)
}
