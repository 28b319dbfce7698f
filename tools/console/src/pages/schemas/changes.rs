//! Deletes versions and subjects, and sets compatibility levels.

use maud::{Html, html};
use operations::schema::{self, COMPATIBILITY_LEVELS};

use crate::fields::argument;
use crate::html;
use crate::html::form::{self, Action};
use crate::link::Link;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

/// The choice that stands for all versions, and for the default level. An empty value could also be a field that was lost.
const ALL: &str = "all";
const DEFAULT: &str = "default";

pub fn delete_dialog(visit: &Visit, subject: &str, version: i32) -> Html {
    let version = version.to_string();
    let choices = [
        (version.as_str(), format!("only version {version}")),
        (ALL, "all versions".to_owned()),
    ];
    let fields = html! {
        (form::field("Versions", form::select("version", &version, choices), "Their ids stay, so their records can still be read."))
        (form::checkbox("permanent", false, "Permanently: their records can no longer be decoded"))
    };
    let action = Action::new("Delete", Link::to("delete-schema").with("name", subject)).destructive();
    action.dialog(visit, &format!("Delete from subject {subject}?"), fields)
}

pub async fn delete(visit: &Visit) -> Outcome {
    let subject = visit.query.required("name")?;
    let version = Some(visit.form.required("version")?).filter(|version| *version != ALL);
    let number = version.map(|version| argument("[VERSION]", version, str::parse));
    let command = schema::Delete {
        subject: subject.to_owned(),
        number: number.transpose()?,
        permanent: visit.form.has("permanent"),
        if_exists: false,
    };
    let answer = visit.run(&command).await?;
    let notice = format!(
        "Deleted {} of {subject}.",
        html::counted(answer.value.len(), "version")
    );
    let remains = visit.run(&schema::Show::latest(subject)).await.is_ok();
    let to = if remains {
        Link::subject(subject)
    } else {
        Link::to("schemas")
    };
    Ok(Reply::done(to, notice, command, answer.json))
}

/// Without a subject, the dialog changes the default.
pub fn compatibility_dialog(visit: &Visit, subject: Option<&str>, level: &str) -> Html {
    let choices = COMPATIBILITY_LEVELS.into_iter().chain(subject.map(|_| DEFAULT));
    let hint = "BACKWARD: a new version reads the records of the latest one. FORWARD: the reverse. FULL: both. TRANSITIVE: of all versions.";
    let fields = form::field(
        "Level",
        form::select("level", level, choices.map(|level| (level, level))),
        hint,
    );
    let (to, title) = match subject {
        Some(subject) => (
            Link::to("set-compatibility").with("name", subject),
            format!("Compatibility of {subject}"),
        ),
        None => (
            Link::to("set-compatibility"),
            "Default compatibility of all subjects".to_owned(),
        ),
    };
    Action::new("Set compatibility", to).dialog(visit, &title, fields)
}

pub async fn set_compatibility(visit: &Visit) -> Outcome {
    let (subject, level) = (visit.query.get("name"), visit.form.required("level")?);
    let known = |level: &str| match COMPATIBILITY_LEVELS.contains(&&*level.to_ascii_uppercase()) {
        true => Ok(level.to_owned()),
        false => Err(format!("expected one of {}", COMPATIBILITY_LEVELS.join(", "))),
    };
    let unset = level == DEFAULT && subject.is_some();
    let command = schema::Compatibility {
        subject: subject.map(str::to_owned),
        set: (!unset)
            .then(|| argument("--set <LEVEL>", level, known))
            .transpose()?,
        unset,
    };
    let answer = visit.run(&command).await?;
    let notice = format!("The compatibility level is now {}.", answer.value);
    Ok(Reply::done(
        subject.map_or(Link::to("schemas"), Link::subject),
        notice,
        command,
        answer.json,
    ))
}
