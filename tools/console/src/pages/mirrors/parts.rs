//! Pieces that the pages of mirrors share.

use maud::{Html, html};
use mirror::{State, TopicStatus};
use operations::mirror::findings::Finding;
use operations::mirror::text;
use operations::{Style, number};

use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;

pub fn state(state: State) -> Html {
    styled(text::state(state))
}

fn styled((style, name): (Style, &str)) -> Html {
    html::badge(tone(style), name)
}

pub fn findings(findings: &[Finding]) -> Html {
    let banner = |finding: &Finding| {
        let content = html! {
            h2 { (html::name(&finding.title)) }
            @for detail in &finding.details { p { (html::name(detail)) } }
            @if let Some(remedy) = &finding.remedy { p { b { "To do: " } (html::advice(remedy)) } }
        };
        html::banner(tone(finding.style), content)
    };
    html! { @if !findings.is_empty() { div.stack.findings { @for finding in findings { (banner(finding)) } } } }
}

/// The caller may add a column with buttons.
pub fn topics<'a>(topics: impl IntoIterator<Item = &'a TopicStatus>) -> List<'a, TopicStatus> {
    List::new("topics", topics)
        .text(
            "Topic",
            |topic| &topic.name,
            |topic| html::link(&Link::topic(&topic.name), &topic.name),
        )
        .word(
            "State",
            |topic| text::topic_state(topic).1,
            |topic| styled(text::topic_state(topic)),
        )
        .ahead()
        .number(
            "Partitions",
            |topic| Some(topic.partition_count.into()),
            number::grouped,
        )
        .number(
            "Stopped",
            |topic| Some(topic.stopped_count.into()),
            number::grouped,
        )
        .number("Lag", text::topic_lag, number::grouped)
        .number(
            "Time behind",
            |topic| text::topic_lag(topic).map(|_| ms(topic.lag_seconds)),
            html::age,
        )
        .sorted_by("Topic")
}

pub fn ms(seconds: f64) -> u64 {
    (seconds * 1000.0) as u64
}

fn tone(style: Style) -> Tone {
    match style {
        Style::Plain | Style::Heading => Tone::Plain,
        Style::Good => Tone::Good,
        Style::Warning => Tone::Warn,
        Style::Bad => Tone::Bad,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an error message or a group's name of the source runs a script in the operator's browser.
    #[test]
    fn the_texts_of_the_source_stay_text() {
        let text = "<img>`<img>\u{202e}`".to_owned();
        let finding = Finding {
            style: Style::Bad,
            title: text.clone(),
            details: vec![text.clone()],
            remedy: Some(text),
        };
        let shown = findings(&[finding]).into_string();
        assert_eq!(shown.matches("&lt;img&gt;").count(), 6, "{shown}");
        assert!(!shown.contains("<img") && !shown.contains('\u{202e}'), "{shown}");
    }
}
