//! The differences between two versions of a subject.

use maud::html;
use operations::Answer;
use operations::schema::{self, Change};

use crate::fields::argument;
use crate::html::{self, form};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let subject = visit.query.required("name")?;
    let command = schema::Diff {
        subject: subject.to_owned(),
        from: Some(argument("[FROM]", visit.query.required("from")?, str::parse)?),
        to: argument("[TO]", visit.query.get("to").unwrap_or("latest"), str::parse)?,
    };
    let Answer {
        value: diff, json, ..
    } = visit.run(&command).await?;
    let versions = visit.run(&schema::Show::latest(subject)).await?.value.versions;
    let choice = |end: &str, chosen: i32| {
        let choices = versions
            .iter()
            .map(|version| (version, format!("version {version}")));
        form::select(end, &chosen.to_string(), choices)
    };
    let body = html! {
        form.toolbar action=(Link::to("schema-diff")) {
            (Link::subject(subject).hidden_fields())
            (form::field("From", choice("from", diff.from), ""))
            (form::field("To", choice("to", diff.to), ""))
            button { "Compare" }
        }
        pre.card.schema.diff tabindex="0" {
            @for (change, line) in &diff.lines {
                @let content = html::paragraphs(line);
                @match change {
                    Change::Removed => del.bad { (content) },
                    Change::Added => ins.good { (content) },
                    Change::Same => span { (content) },
                }
            }
        }
    };
    let count = |change| diff.lines.iter().filter(|line| line.0 == change).count();
    let summary = html! { (html::counted(count(Change::Added), "line")) " added, " (count(Change::Removed)) " removed" };
    let actions = html! { a.button href=(Link::subject(subject).with("version", diff.to)) { "Show version " (diff.to) } };
    Ok(Page::new(subject, command, json, body)
        .summary(summary)
        .actions(actions)
        .into())
}
