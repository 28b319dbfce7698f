//! The pages before a promotion and a failover: the topics that become writable, and what is still missing or will be lost.

use maud::{Html, html};
use mirror::LinkStatus;
use operations::mirror::{Status, findings, refusal};
use serde_json::Value;

use super::changes::{address, selection};
use super::parts;
use crate::html::form::{self, Action};
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn promotion(visit: &Visit) -> Outcome {
    show(visit, "Promote", |status, to| {
        let fields = html! {
            p { "Stop the producers of " b { (html::name(&status.link.source)) } " first: "
                "records that they write after the promotion are not copied." }
            p { "The topics take writes as soon as the source is still and nothing is missing. Until then, you can cancel." }
        };
        html! {
            (parts::findings(&findings::of_wait(status)))
            @if let Some(refusal) = refusal(status) {
                (html::banner(Tone::Bad, html::advice(&refusal)))
            } @else {
                (card(visit, Action::new("Promote", to), fields))
            }
        }
    })
    .await
}

pub async fn failover(visit: &Visit) -> Outcome {
    show(visit, "Fail over", |status, to| {
        let fields = html! {
            p { "The copy ends, and the topics take writes at once. This cannot be undone. If the source runs, promote them instead." }
            (form::field("Type the link's name to confirm", form::required("confirm", "", ""), ""))
        };
        html! {
            (parts::findings(&[findings::loss(status)]))
            (card(visit, Action::new("Fail over", to).destructive(), fields))
        }
    })
    .await
}

/// `offer` gets the address of the change, which has the same path as its preview.
async fn show(visit: &Visit, verb: &str, offer: impl FnOnce(&LinkStatus, Link) -> Html) -> Outcome {
    let (name, topics) = selection(visit)?;
    let command = Status::of(&name, &topics);
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let status = command.only_link(&visit.cluster).await?;
    let mirrors = Vec::from_iter(status.topics.iter().filter(|topic| topic.phase.is_read_only()));
    let offer = (!mirrors.is_empty()).then(|| offer(&status, address(visit.path, &name, &topics)));
    let empty = html::empty(
        "No topic is read-only",
        html! { p { "All of them take writes already." } },
    );
    let body = html! {
        @if let Some(offer) = offer { (offer) }
        (html::section("Topics that become writable", parts::topics(mirrors).render(visit, empty)))
    };
    let page = Page::new(format!("{verb} {name}"), command, Value::Null, body)
        .summary(html! { "Preview: nothing has changed yet" })
        .actions(html! { a.button href=(Link::mirror(&name)) { "Back to the link" } });
    Ok(page.into())
}

fn card(visit: &Visit, action: Action<'_>, fields: Html) -> Html {
    html! { @if visit.rights.may_change { div.card { (action.inline(visit, fields)) } } }
}
