//! Changes of a link: the dialogs, and what their forms do. The brokers complete a promotion or a failover without the browser.

use std::fmt::Display;

use config::MirrorLink;
use maud::{Html, html};
use operations::mirror::{CancelPromotion, Delete, Failover, Pause, Promote, Resume};
use operations::{Always, Answer, listed};

use crate::failure::Failure;
use crate::html::form::Action;
use crate::link::Link;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

/// The address of a page or a change for some topics of a link, or without topics for all.
pub fn address(path: &'static str, link: &str, topics: &[String]) -> Link {
    let to = Link::to(path).with("name", link);
    topics.iter().fold(to, |to, topic| to.and("topic", topic))
}

/// The link and the topics that [`address`] has named.
pub fn selection(visit: &Visit) -> Result<(String, Vec<String>), Failure> {
    let topics = visit.query.all("topic").into_iter().map(str::to_owned);
    Ok((visit.query.required("name")?.to_owned(), topics.collect()))
}

/// Pauses or resumes.
pub fn switch(visit: &Visit, link: &MirrorLink) -> Html {
    let (label, path, effect) = match link.is_paused {
        true => (
            "Resume",
            "mirror-resume",
            "The copy continues where it has stopped.",
        ),
        false => (
            "Pause",
            "mirror-pause",
            "The copy stops, and the topics stay readable. Resume it before the source deletes records that are not copied.",
        ),
    };
    let action = Action::new(label, address(path, &link.name, &[]));
    action.dialog(visit, &format!("{label} {}", link.name), html! { p { (effect) } })
}

pub async fn pause(visit: &Visit) -> Outcome {
    let (link, _) = selection(visit)?;
    let to = Link::mirror(&link);
    visit.change(Pause { link }, to, "Paused the link.").await
}

pub async fn resume(visit: &Visit) -> Outcome {
    let (link, _) = selection(visit)?;
    let to = Link::mirror(&link);
    let command = Resume {
        link,
        truncate: false,
        topics: Vec::new(),
    };
    let answer = visit.run(&command).await?;
    Ok(done(to, "Resumed the link.".to_owned(), command, answer))
}

pub async fn promote(visit: &Visit) -> Outcome {
    let (link, topics) = selection(visit)?;
    let to = Link::mirror(&link);
    let command = Promote {
        link,
        topics,
        no_wait: Always,
    };
    visit
        .change(
            command,
            to,
            "The promotion has begun. Start the producers when their topics are promoted.",
        )
        .await
}

pub fn cancellation(visit: &Visit, link: &str, topics: &[String]) -> Html {
    let effect = html! { p { "Topics that are not writable yet stay mirrors, and go on copying." } };
    Action::new("Cancel promotion", address("mirror-cancel", link, topics)).dialog(
        visit,
        "Cancel the promotion",
        effect,
    )
}

pub async fn cancel(visit: &Visit) -> Outcome {
    let (link, topics) = selection(visit)?;
    let to = Link::mirror(&link);
    let command = CancelPromotion {
        link,
        topics,
        cancel: Always,
    };
    let answer = visit.run(&command).await?;
    let text = match answer.value.is_empty() {
        true => "The link had no promotion to cancel.".to_owned(),
        false => format!("Cancelled the promotion of {}.", listed("topic", &answer.value)),
    };
    Ok(done(to, text, command, answer))
}

pub async fn failover(visit: &Visit) -> Outcome {
    let (link, topics) = selection(visit)?;
    if visit.form.get("confirm").map(str::trim) != Some(link.as_str()) {
        return Err(Failure::usage(format!(
            "nothing was changed: type \"{link}\" to confirm"
        )));
    }
    let to = Link::mirror(&link);
    visit
        .change(
            Failover { link, topics },
            to,
            "The failover has begun. Start the producers when their topics are promoted.",
        )
        .await
}

pub fn deletion(visit: &Visit, link: &str) -> Html {
    let effect = html! {
        p { "Its topics and their records stay. The offsets of groups no longer follow the source, and stray writes raise no alarm." }
    };
    let action = Action::new("Delete link", address("mirror-delete", link, &[]));
    action
        .destructive()
        .dialog(visit, &format!("Delete the link {link}"), effect)
}

pub async fn delete(visit: &Visit) -> Outcome {
    let (link, _) = selection(visit)?;
    let text = format!("Deleted the link {link}.");
    visit.change(Delete { link }, Link::to("mirrors"), text).await
}

/// The warnings name the topics for which the change has had no effect.
fn done<T>(to: Link, mut text: String, command: impl Display, answer: Answer<T>) -> Reply {
    for warning in &answer.warnings {
        text += &format!(" Warning: {warning}.");
    }
    Reply::done(to, text, command, answer.json)
}
