//! Pieces that the pages of mirrors share.

use maud::{Html, html};
use mirror::{Lag, State, TopicStatus};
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
    let list = List::new("topics", topics)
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
        );
    with_lag(list, text::topic_lag).sorted_by("Topic")
}

/// Adds the columns of the lag. A row that takes writes has none.
pub fn with_lag<'a, T>(list: List<'a, T>, lag: fn(&T) -> Option<Lag>) -> List<'a, T> {
    let records = move |row: &T| match lag(row).map(|lag| (lag.known_records(), lag.is_partial)) {
        None => html::none(),
        Some((None, _)) => html! { "unknown" },
        Some((Some(records), is_partial)) => {
            html! { @if is_partial { "at least " } (number::grouped(records)) }
        }
    };
    let ms = move |row: &T| Some((lag(row)?.known_seconds()? * 1000.0) as u64);
    list.number_as("Lag", move |row| lag(row)?.known_records(), records)
        .number("Time behind", ms, html::age)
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
