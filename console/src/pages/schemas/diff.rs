//! The differences between two versions of a subject.

use cli::Invocation;
use maud::html;

use crate::html::{self, form, items, text};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let subject = visit.query.required("name")?;
    let ends = [
        visit.query.required("from")?,
        visit.query.get("to").unwrap_or("latest"),
    ];
    let command = Invocation::new("schema diff").operand(subject).operands(ends);
    let json = visit.run(&command).await?;
    let latest = visit
        .run(&Invocation::new("schema show").operand(subject))
        .await?;
    let choice = |end: &str| {
        let versions = items(&latest["versions"]).iter();
        form::select(
            end,
            &json[end].to_string(),
            versions.map(|version| (version, format!("version {version}"))),
        )
    };
    let lines = items(&json["lines"]);
    let body = html! {
        form.toolbar action=(Link::to("schema-diff")) {
            (Link::subject(subject).hidden_fields())
            (form::field("From", choice("from"), ""))
            (form::field("To", choice("to"), ""))
            button { "Compare" }
        }
        pre.card.schema.diff tabindex="0" {
            @for line in lines {
                @let content = html::paragraphs(text(&line["text"]));
                @match text(&line["change"]) {
                    "removed" => del.bad { (content) },
                    "added" => ins.good { (content) },
                    _ => span { (content) },
                }
            }
        }
    };
    let count = |change: &str| lines.iter().filter(|line| line["change"] == change).count();
    let summary = html! { (html::counted(count("added"), "line")) " added, " (count("removed")) " removed" };
    let actions = html! { a.button href=(Link::subject(subject).with("version", &json["to"])) { "Show version " (json["to"]) } };
    Ok(Page::new(subject, command, json, body)
        .summary(summary)
        .actions(actions)
        .into())
}
