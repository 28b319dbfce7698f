//! Lag as a time: the age of the oldest record that a group has not committed.

use client::{PartitionLag, TimeLags};
use maud::{Output, ToHtml, html};
use net::lag::Oldest;

use super::lags::Lag;
use crate::html;

#[derive(Debug, Clone, Copy)]
pub struct TimeLag(pub Oldest);

impl TimeLag {
    pub const UNKNOWN: TimeLag = TimeLag(Oldest::UNKNOWN);

    pub fn of(partitions: &[PartitionLag], times: &TimeLags) -> TimeLag {
        TimeLag(times.oldest(partitions)).beside(Lag::of(partitions))
    }

    /// A time is no more complete than the lag in records of the same partitions.
    pub fn beside(mut self, lag: Lag) -> TimeLag {
        self.0.is_partial |= lag.is_partial || lag.records.is_none();
        self
    }

    pub fn age_ms(self) -> Option<u64> {
        self.0.age_ms(reactor::wall_ms())
    }
}

impl ToHtml for TimeLag {
    fn append_html_to(&self, output: &mut Output) {
        output.push(match self.age_ms() {
            None => html::none(),
            Some(age_ms) if self.0.is_partial => html! {
                span title="The time of some unread records is unknown, or only the bucket has them" { "at least " (html::age(age_ms)) }
            },
            Some(0) => html! { span.muted { (html::age(0)) } },
            Some(age_ms) => {
                html! { span title="The age of the oldest unread record" { (html::age(age_ms)) } }
            }
        });
    }
}
