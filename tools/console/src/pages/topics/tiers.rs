//! How much of each partition is on the disks, and how much in the bucket.

use client::Tiers;
use maud::{Html, html};
use operations::number;

use crate::html::list::List;
use crate::html::{self, Tone};
use crate::visit::Visit;

/// Nothing for a topic that does not use a bucket.
pub(super) fn section(visit: &Visit, partitions: &[Tiers]) -> Html {
    if partitions.is_empty() {
        return html! {};
    }
    let sum = |of: fn(&Tiers) -> u64| html! { (number::bytes(partitions.iter().map(of).sum())) };
    let figures = html::figures(&[
        ("On the leaders' disks", sum(|one| one.local_bytes)),
        ("In the bucket", sum(|one| one.remote_bytes)),
        ("To upload", sum(|one| one.lag_bytes)),
    ]);
    let list = List::new("tiers", partitions)
        .number_as(
            "Partition",
            |one| one.partition.try_into().ok(),
            |one| html! { (one.partition) },
        )
        .number("Local", |one| Some(one.local_bytes), number::bytes)
        .number("Remote", |one| Some(one.remote_bytes), number::bytes)
        .number(
            "Tiered end",
            |one| one.tiered_end?.try_into().ok(),
            number::grouped,
        )
        .number("To upload", |one| Some(one.lag_bytes), number::bytes)
        .column("Uploads", uploads)
        .render(visit, html! {});
    html::section(
        "Tiered storage",
        html! { div #tiered data-live { (figures) } (list) },
    )
}

fn uploads(partition: &Tiers) -> Html {
    match (&partition.cause, partition.lag_ms) {
        (Some(cause), _) => html! { (html::badge(Tone::Warn, "held back")) " " (html::name(cause)) },
        (None, 0) => html! { span.muted { "up to date" } },
        (None, lag_ms) => html! { "due for " (html::duration(lag_ms)) },
    }
}
