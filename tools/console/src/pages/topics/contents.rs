//! How many records a topic has, and how long it keeps them.

use std::time::Duration;

use client::{ConfigEntry, Resource, Topic};
use config::Owner;
use futures_util::future::join;
use maud::{Html, html};
use operations::number;

use super::readable::readable;
use crate::failure::Failure;
use crate::html;
use crate::visit::Visit;

/// The page then lacks the configs, and its next update asks again.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The first offset and the end of a partition, as far as the page knows them.
pub type Range = (Option<u64>, Option<u64>);

/// `ranges` has the order of the topic's partitions.
pub async fn figures(visit: &Visit, topic: &Topic, ranges: impl Iterator<Item = Range>) -> Html {
    let resource = Resource::Topic(topic.name.clone());
    let (known, configs) = join(
        visit.cluster.known_ranges(topic),
        reactor::timeout(TIMEOUT, visit.cluster.configs(&resource)),
    )
    .await;
    let counts = topic
        .partitions
        .iter()
        .zip(ranges)
        .map(|(partition, (first, end))| {
            let start = known
                .get(&partition.index)
                .and_then(|known| u64::try_from(known.start).ok());
            Some(end?.saturating_sub(first.or(start)?))
        });
    let counts = Vec::from_iter(counts);
    let configs = match configs {
        Ok(Ok(configs)) => Ok(Configs(configs)),
        Ok(Err(error)) => Err(Failure::from(error).title()),
        Err(_) => Err("No answer"),
    };
    let gap = match &configs {
        Ok(configs) if configs.has_policy("compact") => {
            Some("compaction removes records between the offsets")
        }
        _ if known.values().any(|known| known.has_transactions) => {
            Some("includes transaction markers and aborted records")
        }
        Ok(_) => None,
        Err(_) => Some("fewer if the topic is compacted"),
    };
    let (retention, cleanup) = match &configs {
        Ok(configs) => (configs.retention(), configs.cleanup()),
        Err(why) => (noted(html::none(), why), noted(html::none(), why)),
    };
    html::figures(&[
        ("Records", html! { span #record-count { (count(&counts, gap)) } }),
        ("Retention", html! { span #retention { (retention) } }),
        ("Cleanup policy", html! { span #cleanup { (cleanup) } }),
    ])
}

/// `gap`: why some offsets have no record.
fn count(counts: &[Option<u64>], gap: Option<&str>) -> Html {
    let known_count = counts.iter().flatten().count();
    let Some(sum) = counts.iter().flatten().copied().reduce(u64::saturating_add) else {
        return html::none();
    };
    let gap = gap.filter(|_| sum > 0);
    let figure = html! { @if gap.is_some() { "at most " } (number::grouped(sum)) };
    // A log forgets a producer after a day, and an idle log tells of none.
    let note = gap.unwrap_or("by offsets: any transaction markers count, too");
    match known_count < counts.len() {
        true => noted(
            figure,
            &format!(
                "in {known_count} of {} partitions; the others do not answer",
                counts.len()
            ),
        ),
        false if sum == 0 => figure,
        false => noted(figure, note),
    }
}

fn noted(figure: Html, note: &str) -> Html {
    html! { (figure) @if !note.is_empty() { " " small.note { (html::name(note)) } } }
}

struct Configs(Vec<ConfigEntry>);

impl Configs {
    fn value(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|entry| entry.name == name)?.value.as_deref()
    }

    fn policies(&self) -> impl Iterator<Item = &str> {
        let policies = self.value("cleanup.policy").unwrap_or_default().split(',');
        policies.map(str::trim).filter(|policy| !policy.is_empty())
    }

    fn has_policy(&self, name: &str) -> bool {
        self.policies().any(|policy| policy == name)
    }

    /// The limits by time and by size, as one phrase. A negative value sets none.
    fn limits(&self, time: &str, size: &str) -> Option<String> {
        let limit = |name: &str, unit: &str| {
            let value = self.value(name)?;
            value
                .parse()
                .ok()
                .filter(|number| (0..i64::MAX).contains(number))?;
            let text = config::find(Owner::Topic, name).and_then(|property| readable(property, value));
            Some(text.unwrap_or_else(|| format!("{value} {unit}")))
        };
        let size = limit(size, "B").map(|size| format!("{size} per partition"));
        let limits = Vec::from_iter(limit(time, "ms").into_iter().chain(size));
        (!limits.is_empty()).then(|| limits.join(" or "))
    }

    /// The retention applies only with the policy `delete`.
    fn retention(&self) -> Html {
        let limits = self
            .limits("retention.ms", "retention.bytes")
            .filter(|_| self.has_policy("delete"));
        let note = match self.value("remote.storage.enable") == Some("true") {
            true => match self.limits("local.retention.ms", "local.retention.bytes") {
                Some(local) => format!("tiered; on the disks {local}"),
                None => "tiered".to_owned(),
            },
            false => String::new(),
        };
        noted(html! { (limits.as_deref().unwrap_or("no limit")) }, &note)
    }

    fn cleanup(&self) -> Html {
        let note = match (self.has_policy("compact"), self.has_policy("delete")) {
            (true, true) => "keeps the last record of each key, within the retention",
            (true, false) => "keeps the last record of each key",
            (false, true) => "deletes the records beyond the retention",
            (false, false) => "keeps all records",
        };
        noted(html::listed(self.policies()), note)
    }
}

#[cfg(test)]
mod tests {
    use client::ConfigSource;

    use super::*;

    fn text(markup: &Html) -> String {
        markup
            .clone()
            .into_string()
            .replace("<small class=\"note\">", "(")
            .replace("</small>", ")")
    }

    /// Breaks in production: an operator believes that a compacted topic expires, or that the bucket keeps only an hour.
    #[test]
    fn only_limits_that_apply_are_shown() {
        let tiered =
            "cleanup.policy=delete retention.ms=-1 remote.storage.enable=true local.retention.bytes=-2";
        for (configs, expected) in [
            (
                "cleanup.policy=delete retention.ms=604800000 retention.bytes=-1",
                "7 d",
            ),
            ("cleanup.policy=compact retention.ms=604800000", "no limit"),
            ("cleanup.policy= retention.ms=604800000", "no limit"),
            (
                "cleanup.policy=compact,delete retention.ms=7 retention.bytes=1073741824",
                "7 ms or 1 GiB per partition",
            ),
            (
                &format!("{tiered} local.retention.ms=3600000"),
                "no limit (tiered; on the disks 1 h)",
            ),
            (&format!("{tiered} local.retention.ms=-2"), "no limit (tiered)"),
        ] {
            let entries = configs.split(' ').flat_map(|pair| pair.split_once('='));
            let entries = entries.map(|(name, value)| ConfigEntry {
                name: name.to_owned(),
                value: Some(value.to_owned()),
                source: ConfigSource::Topic,
                is_read_only: false,
                is_sensitive: false,
            });
            assert_eq!(text(&Configs(entries.collect()).retention()), expected);
        }
    }

    /// Breaks in production: a topic seems to have lost records while a broker is down.
    #[test]
    fn a_count_says_what_it_lacks() {
        assert_eq!(
            text(&count(&[Some(1000), Some(5)], Some("why"))),
            "at most 1,005 (why)"
        );
        assert_eq!(text(&count(&[Some(0)], Some("why"))), "0");
        assert!(text(&count(&[Some(7), None], None)).starts_with("7 (in 1 of 2 partitions"));
        assert_eq!(count(&[None], None).into_string(), html::none().into_string());
    }
}
