//! The balancer's steps, obstacles and warnings, which several pages show.

use balancer::{Obstacle, Status, StepStatus, Steps};
use maud::{Html, html};
use operations::balance::text;
use operations::number;

use super::preview::replicas;
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::visit::Visit;

pub fn running(visit: &Visit, steps: &[StepStatus]) -> Html {
    let copied = |step: &StepStatus| copied(step.copied_bytes, step.bytes);
    let list = list("moves", steps).number_as("Copied", |step| Some(step.copied_bytes), copied);
    with_reason(list.ahead()).render(
        visit,
        html! { p.unavailable { "The balancer moves nothing now." } },
    )
}

/// `none` stands in place of an empty list.
pub fn waiting(visit: &Visit, steps: &Steps, none: &str) -> Html {
    let list = list("steps", &steps.first).number("To copy", |step| Some(step.bytes), number::bytes);
    let unlisted = steps.count.saturating_sub(steps.first.len());
    html! {
        (with_reason(list).render(visit, html! { @if unlisted == 0 { p.unavailable { (none) } } }))
        div #unlisted data-live { @if unlisted > 0 { p.muted { "Not listed: " (html::counted(unlisted, "step")) "." } } }
    }
}

fn list<'a>(noun: &'static str, steps: &'a [StepStatus]) -> List<'a, StepStatus> {
    List::new(noun, steps)
        .partition(|step| &step.topic, |step| step.partition.try_into().ok())
        .word(
            "Goal",
            |step| step.goal.name(),
            |step| html::badge(Tone::Plain, step.goal.name()),
        )
        .column("From", |step| replicas(&step.from, &step.to, Tone::Bad))
        .column("To", |step| match &step.directory {
            Some((broker, path)) => {
                html! { (html::badge(Tone::Good, &broker.to_string())) " " code { (html::name(path)) } }
            }
            None => replicas(&step.to, &step.from, Tone::Good),
        })
}

fn with_reason(list: List<'_, StepStatus>) -> List<'_, StepStatus> {
    list.text("Reason", |step| &step.reason, |step| html::name(&step.reason))
}

pub fn copied(copied: u64, copy: u64) -> Html {
    html! {
        span.measure {
            span { (number::bytes(copied)) span.muted { " of " (number::bytes(copy)) } }
            (html::bar(Tone::Plain, copied, copy))
        }
    }
}

pub fn obstacles<'a>(obstacles: impl IntoIterator<Item = &'a Obstacle>) -> Html {
    let banner = |obstacle: &Obstacle| {
        let tone = if obstacle.cause.is_transient() {
            Tone::Plain
        } else {
            Tone::Warn
        };
        let content = html! {
            h2 { (text::obstacle(obstacle).1) }
            p { (html::advice(&obstacle.message)) }
            @if let Some(partitions) = text::held_up(obstacle) { p.muted { (html::name(&partitions)) } }
        };
        html::banner(tone, content)
    };
    html! { @for obstacle in obstacles { (banner(obstacle)) } }
}

pub fn warnings(status: &Status) -> Html {
    html! { @for warning in &status.warnings { (html::banner(Tone::Warn, html::advice(warning))) } }
}

#[cfg(test)]
mod tests {
    use balancer::Cause;
    use config::BalanceGoal;

    use super::*;

    /// Breaks in production: the name of a rack or of a log directory runs a script in an operator's browser.
    #[test]
    fn the_text_of_an_obstacle_stays_text() {
        let obstacle = Obstacle {
            goal: BalanceGoal::Racks,
            cause: Cause::TooManyDown,
            broker: None,
            message: "Rack <i> is down, `<b>`.".to_owned(),
            partition_count: 0,
            partitions: Vec::new(),
        };
        let shown = obstacles([&obstacle]).into_string();
        assert!(
            shown.contains("Rack &lt;i&gt; is down, <code>&lt;b&gt;</code>."),
            "{shown}"
        );
    }
}
