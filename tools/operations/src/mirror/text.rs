//! Facts of links and mirrors as short texts, which the commands and the console share.

use client::MirrorLag;
use config::{MirrorLink, MirrorPhase, MirrorTopic};
use mirror::{CheckReport, GroupsStatus, Lag, State, TopicStatus};

use crate::Style;
use crate::number::{self, counted};

/// A longer list would bury what follows it. JSON has all entries.
const LINES_MAX: usize = 10;

pub fn state(state: State) -> (Style, &'static str) {
    match state {
        State::Copying => (Style::Good, "copying"),
        State::Paused => (Style::Warning, "paused"),
        State::Stopped => (Style::Bad, "stopped"),
        State::Promoting => (Style::Warning, "promoting"),
        State::FailingOver => (Style::Warning, "failing over"),
        State::Promoted => (Style::Plain, "promoted"),
    }
}

pub fn topic_state(topic: &TopicStatus) -> (Style, &'static str) {
    match topic.is_in_rollback {
        true => (Style::Warning, "rollback"),
        false => state(topic.state),
    }
}

pub fn mark(mark: &MirrorTopic) -> String {
    let link = &mark.link;
    match mark.phase {
        _ if mark.is_in_rollback => format!("read-only since the rollback of link {link}"),
        MirrorPhase::Copying => format!("a read-only mirror of link {link}"),
        MirrorPhase::Promoting => format!("a read-only mirror of link {link}, which is being promoted"),
        MirrorPhase::FailingOver => format!("a read-only mirror of link {link}, which is failing over"),
        MirrorPhase::Promoted {
            is_failover: false, ..
        } => format!("writable since its promotion from link {link}"),
        MirrorPhase::Promoted {
            is_failover: true, ..
        } => format!("writable since its failover from link {link}"),
    }
}

/// `copying, lag 1,200 records and 3 s`.
pub fn link(link: &MirrorLag) -> String {
    match link.state {
        State::Promoted => state(link.state).1.to_owned(),
        other => format!("{}, lag {}", state(other).1, lag(link.lag)),
    }
}

pub fn lag(lag: Lag) -> String {
    match (records(lag), lag.known_seconds().map(duration)) {
        (Some(records), Some(time)) => format!("{records} and {time}"),
        (Some(records), None) => records,
        (None, Some(time)) => format!("unknown for {time}"),
        (None, None) => "unknown".to_owned(),
    }
}

/// `at least 1,200 records`. `None`: unknown.
pub(super) fn records(lag: Lag) -> Option<String> {
    let bound = if lag.is_partial { "at least " } else { "" };
    let count = lag.known_records()?;
    Some(format!("{bound}{}", counted(count as usize, "record")))
}

/// `None` if the topic is writable.
pub fn topic_lag(topic: &TopicStatus) -> Option<Lag> {
    topic.phase.is_read_only().then(|| topic.lag())
}

pub fn groups(groups: &GroupsStatus) -> String {
    let Some(age) = groups.age_seconds else {
        return "the offsets of groups have not been copied yet".to_owned();
    };
    let copied = counted(groups.copied_count as usize, "group");
    let moved = match groups.moved.len() {
        0 => String::new(),
        count => format!("; {} moved to this cluster", counted(count, "group")),
    };
    let held_back = groups.held_back_by.as_ref().map_or_else(String::new, |lagging| {
        format!(
            "; a failover uses older offsets until {}-{} catches up",
            lagging.topic, lagging.partition
        )
    });
    format!(
        "the offsets of {copied} were copied {} ago{moved}{held_back}",
        duration(age)
    )
}

/// The settings that differ from the defaults.
pub fn settings(link: &MirrorLink) -> Vec<String> {
    let patterns =
        |label: &str, all: &[String]| (!all.is_empty()).then(|| format!("{label} {}", all.join(" or ")));
    let flag = |is_set: bool, text: &str| is_set.then(|| text.to_owned());
    let settings = [
        patterns("only topics", &link.topics),
        patterns("not topics", &link.excluded_topics),
        patterns("only groups", &link.groups),
        link.config_file
            .as_ref()
            .map(|file| format!("client properties in {file}")),
        link.bytes_per_second
            .map(|rate| format!("at most {}/s on each broker", number::bytes(rate))),
        link.replication_factor
            .map(|factor| format!("replication factor {factor}")),
        flag(link.is_tiered, "tiered storage"),
        flag(link.skips_acls, "no ACLs"),
        flag(link.skips_quotas, "no quotas"),
        flag(link.follows_truncation, "follows truncations"),
        flag(link.is_failback, "failback"),
        flag(link.is_closed, "takes no new topics"),
    ];
    settings.into_iter().flatten().collect()
}

/// A summary of the data that a link would copy.
pub fn carried(report: &CheckReport) -> String {
    let partition_count = report
        .topics
        .iter()
        .map(|topic| topic.partition_count as usize)
        .sum();
    format!(
        "{} with {}, the offsets of {}, {} and {}",
        counted(report.topics.len(), "topic"),
        counted(partition_count, "partition"),
        counted(report.group_count as usize, "group"),
        counted(report.acl_count as usize, "ACL"),
        counted(report.quota_count as usize, "quota"),
    )
}

/// The bytes to read from the source, and the disk space that they take here.
pub fn size(report: &CheckReport) -> String {
    let replicated = report.topics.iter().fold(0_u64, |sum, topic| {
        let factor = u64::try_from(topic.replication_factor).unwrap_or(1);
        sum.saturating_add(topic.bytes.saturating_mul(factor))
    });
    let estimate = if report.is_size_estimated {
        " (estimated from a sample)"
    } else {
        ""
    };
    format!(
        "{}{estimate}; {} with all replicas",
        number::bytes(report.bytes),
        number::bytes(replicated)
    )
}

/// The duration of the first copy.
pub fn copy_time(report: &CheckReport) -> String {
    let time = match report.copy_seconds {
        Some(0) => "less than a second".to_owned(),
        Some(seconds) => format!("about {}", duration(seconds as f64)),
        None => "unknown".to_owned(),
    };
    match report.measured_bytes_per_second {
        Some(rate) => format!(
            "{time}; a short read from the source reached {}/s",
            number::bytes(rate)
        ),
        None => time,
    }
}

pub fn duration(seconds: f64) -> String {
    const UNITS: [(&str, f64); 3] = [("d", 86_400.0), ("h", 3_600.0), ("min", 60.0)];
    let fitting = UNITS.into_iter().find(|(_, size)| seconds >= 2.0 * size);
    let (unit, size) = fitting.unwrap_or(("s", 1.0));
    match seconds / size {
        count if count < 10.0 => format!("{} {unit}", (count * 10.0).round() / 10.0),
        count => format!("{count:.0} {unit}"),
    }
}

/// The first lines, and the number of the others.
pub(super) fn capped(lines: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut lines = lines.into_iter();
    let mut shown: Vec<String> = lines.by_ref().take(LINES_MAX).collect();
    let more = lines.count() as u64;
    shown.extend((more > 0).then(|| format!("and {} more", number::grouped(more))));
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a link without a source seems to have no lag, and an operator fails over without knowing the loss.
    #[test]
    fn an_incomplete_lag_says_so() {
        let lag = |records, seconds, is_partial| {
            lag(Lag {
                records,
                seconds,
                is_partial,
            })
        };
        assert_eq!(lag(0, 15.0, true), "unknown for 15 s");
        assert_eq!(lag(0, 0.0, false), "0 records and 0 s");
        assert_eq!(lag(1, 0.26, false), "1 record and 0.3 s");
        assert_eq!(lag(1200, 330.0, true), "at least 1,200 records and 5.5 min");
        assert_eq!(lag(0, 0.0, true), "unknown");
        assert_eq!([45.2, 9000.0, 1e6].map(duration), ["45 s", "2.5 h", "12 d"]);
    }
}
