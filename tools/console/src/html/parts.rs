//! Small pieces of pages. Templates escape all text; these also make it readable.

use std::fmt::Display;

use maud::{Html, html};
use operations::{number, time};
use types::printable;

use crate::failure::Failure;
use crate::link::Link;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    Plain,
    Good,
    Warn,
    Bad,
}

impl Tone {
    pub fn class(self) -> &'static str {
        match self {
            Tone::Plain => "plain",
            Tone::Good => "good",
            Tone::Warn => "warn",
            Tone::Bad => "bad",
        }
    }
}

/// A name that a user has chosen. Control characters and those that reverse the text show as escapes, and so do blanks
/// at its ends.
pub fn name(text: &str) -> Html {
    html! { (printable::name(text)) }
}

/// Like [`name`], and keeps line feeds.
pub fn paragraphs(text: &str) -> Html {
    html! { (printable::lines(text)) }
}

/// Like [`name`], for a text that has its commands between backticks.
pub fn advice(text: &str) -> Html {
    html! { @for (at, part) in text.split('`').enumerate() { @if at % 2 == 1 { code { (name(part)) } } @else { (printable::line(part)) } } }
}

pub fn link(to: &Link, text: &str) -> Html {
    html! { a href=(to) { (name(text)) } }
}

/// Stands for a value that is absent or unknown.
pub fn none() -> Html {
    html! { span.muted { "–" } }
}

/// Like [`name`], or [`none`].
pub fn optional(value: Option<impl Display>) -> Html {
    listed(value)
}

/// Values as they are, with commas between them.
pub fn listed(values: impl IntoIterator<Item: Display>) -> Html {
    let texts = Vec::from_iter(
        values
            .into_iter()
            .map(|value| printable::name(&value.to_string()).into_owned()),
    );
    if texts.is_empty() {
        none()
    } else {
        name(&texts.join(", "))
    }
}

/// A moment in UTC, as the commands print it. The script shows it in the browser's zone.
pub fn moment(ms: i64) -> Html {
    let text = time::format(ms);
    html! { time datetime=(text) { (text.replace('T', " ").trim_end_matches('Z')) } }
}

/// Like [`moment`], with only the time of day.
pub fn clock(ms: i64) -> Html {
    let text = time::format(ms);
    let (_, of_day) = text.split_once('T').unwrap_or_default();
    html! { time datetime=(text) data-clock { (format!("{of_day:.8}")) } }
}

/// Names the zone of the moments on the page.
pub fn zone() -> Html {
    html! { span data-zone { "UTC" } }
}

/// A duration in its largest unit.
pub fn duration(ms: u64) -> String {
    const UNITS: [(&str, u64); 4] = [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1000)];
    match UNITS.into_iter().find(|(_, size)| ms >= 2 * size) {
        Some((unit, size)) => format!("{} {unit}", number::grouped(ms / size)),
        None => format!("{} ms", number::grouped(ms)),
    }
}

pub fn bytes_per_second(bytes: u64) -> String {
    format!("{}/s", number::bytes(bytes))
}

pub fn badge(tone: Tone, text: &str) -> Html {
    html! { span class={ "badge " (tone.class()) } { (name(text)) } }
}

pub fn banner(tone: Tone, content: Html) -> Html {
    html! { div class={ "banner " (tone.class()) } { (content) } }
}

/// A bar that is filled to `part` of `whole`.
pub fn bar(tone: Tone, part: u64, whole: u64) -> Html {
    let percent = (part as f64 * 100.0 / whole.max(1) as f64).min(100.0);
    html! {
        svg class={ "bar " (tone.class()) } role="img" aria-label=(format!("{percent:.0} %")) {
            rect width=(format!("{percent:.1}%")) height="100%" {}
        }
    }
}

pub fn section(title: &str, content: Html) -> Html {
    html! { section { h2 { (title) } (content) } }
}

/// A row of large figures with their labels.
pub fn figures(figures: &[(&str, Html)]) -> Html {
    html! { dl.figures { @for (label, figure) in figures { div { dt { (label) } dd { (figure) } } } } }
}

/// Labels and values, one below the other.
pub fn facts(facts: &[(&str, Html)]) -> Html {
    html! { dl.facts { @for (label, fact) in facts { dt { (label) } dd { (fact) } } } }
}

/// Stands where nothing is yet, and says what to do first.
pub fn empty(title: &str, advice: Html) -> Html {
    html! { div.empty { h2 { (title) } (advice) } }
}

/// Stands for one part of a page that the cluster has refused. The other parts are still shown.
pub fn unavailable(failure: &Failure) -> Html {
    html! { p.unavailable { (failure.title()) ": " (name(&failure.message)) } }
}

/// A line for a shell, with a button that copies it.
pub fn command_line(line: &str) -> Html {
    html! { div.command { code { (line) } button.quiet.scripted type="button" data-copy { "Copy" } } }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a group's name runs a script, or an offset loses its last digits.
    #[test]
    fn values_stay_as_they_are() {
        let shown = listed([&i64::MAX as &dyn Display, &"<b>\"\u{202e}"]).into_string();
        assert_eq!(shown, r"9223372036854775807, &lt;b&gt;&quot;\u{202e}");
    }
}
