//! The topics and groups of the source that a link copies.

use regex::{RegexBuilder, RegexSet, RegexSetBuilder};

use super::mirror::MirrorLink;

/// The compiled patterns of a link. Compiling can take milliseconds, so callers keep the result for a round.
#[derive(Clone, Debug)]
pub struct MirrorSelection {
    topics: RegexSet,
    excluded_topics: RegexSet,
    groups: RegexSet,
}

impl MirrorSelection {
    pub fn has_topic(&self, name: &str) -> bool {
        self.matches(name) && !self.is_of_unnamed_vendor(name)
    }

    /// Whether the topic is left out only because it belongs to the source's vendor.
    pub fn skips_vendor_topic(&self, name: &str) -> bool {
        self.is_of_unnamed_vendor(name) && self.matches(name)
    }

    /// A pattern names a vendor's topic if it matches, and spells out the vendor's prefix. So `.*` names none.
    fn is_of_unnamed_vendor(&self, name: &str) -> bool {
        let prefix = VENDOR_PREFIXES
            .into_iter()
            .find(|prefix| name.starts_with(prefix));
        prefix
            .filter(|_| !name.starts_with(KSQL_PREFIX))
            .is_some_and(|prefix| {
                let mut matching = self.topics.matches(name).into_iter();
                !matching.any(|at| self.topics.patterns()[at].replace('\\', "").contains(prefix))
            })
    }

    fn matches(&self, name: &str) -> bool {
        !INTERNAL_TOPICS.contains(&name)
            && (self.topics.is_empty() || self.topics.is_match(name))
            && !self.excluded_topics.is_match(name)
    }

    pub fn has_group(&self, name: &str) -> bool {
        self.groups.is_empty() || self.groups.is_match(name)
    }
}

impl MirrorLink {
    /// The error says which pattern is invalid.
    pub fn selection(&self) -> Result<MirrorSelection, String> {
        Ok(MirrorSelection {
            topics: compile(&self.topics)?,
            excluded_topics: compile(&self.excluded_topics)?,
            groups: compile(&self.groups)?,
        })
    }
}

fn compile(patterns: &[String]) -> Result<RegexSet, String> {
    if patterns.len() > PATTERNS_MAX {
        return Err(format!("A list may have at most {PATTERNS_MAX} patterns."));
    }
    for pattern in patterns {
        if pattern.is_empty() || pattern.len() > PATTERN_BYTES_MAX {
            return Err(format!("A pattern must have 1 to {PATTERN_BYTES_MAX} bytes."));
        }
        // Between the anchors, `a)|(b` would be valid and match parts of names. The size limit ends the work after the syntax check.
        if let Err(regex::Error::Syntax(text)) = RegexBuilder::new(pattern).size_limit(0).build() {
            let reason = text
                .lines()
                .last()
                .unwrap_or_default()
                .trim_start_matches("error: ");
            return Err(format!(
                "The pattern {pattern:?} is not a regular expression: {reason}."
            ));
        }
    }
    let whole = patterns.iter().map(|pattern| format!("^(?:{pattern})$"));
    let set = RegexSetBuilder::new(whole).size_limit(COMPILED_BYTES_MAX).build();
    set.map_err(|_| "The patterns are too complex. Use fewer repetitions and no comments.".to_owned())
}

/// Internal topics, of which each cluster has its own. `_schemas` is not among them: mirrored records name
/// its schemas.
const INTERNAL_TOPICS: [&str; 6] = [
    "__cluster_metadata",
    "__consumer_offsets",
    "__remote_log_metadata",
    "__ringlog_audit",
    "__share_group_state",
    "__transaction_state",
];
/// The source's brokers and their monitors write these topics for as long as they run, so a promotion would never end.
const VENDOR_PREFIXES: [&str; 9] = [
    "__CruiseControlMetrics",
    "__KafkaCruiseControl",
    "__amazon_msk_canary",
    "__confluent.support",
    "__strimzi",
    "_confluent",
    "_redpanda.",
    "confluent-audit-log-events",
    "strimzi.cruisecontrol",
];
/// These topics hold the queries and the state of a user's application.
const KSQL_PREFIX: &str = "_confluent-ksql-";
/// Guesses. The controller compiles the patterns, and decides nothing else meanwhile.
const PATTERNS_MAX: usize = 1_000;
const PATTERN_BYTES_MAX: usize = 1_000;
const COMPILED_BYTES_MAX: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    fn selection(topics: &[&str], excluded_topics: &[&str]) -> Result<MirrorSelection, String> {
        let texts = |patterns: &[&str]| patterns.iter().map(|pattern| (*pattern).to_owned()).collect();
        let link = MirrorLink {
            topics: texts(topics),
            excluded_topics: texts(excluded_topics),
            groups: texts(topics),
            ..MirrorLink::default()
        };
        link.selection()
    }

    /// Breaks in production: a link overwrites the state of this cluster's coordinators, or leaves the schemas behind.
    #[test]
    fn internal_topics_are_never_selected() {
        for all in [selection(&[], &[]).unwrap(), selection(&[".*"], &[]).unwrap()] {
            assert!(all.has_topic("_schemas") && all.has_topic("__mine") && all.has_group("g"));
            assert!(!all.has_topic("__consumer_offsets") && !all.has_topic("__ringlog_audit"));
        }
    }

    /// Breaks in production: a promotion waits for ever for the source's own metrics, or ksqlDB and Connect lose their state.
    #[test]
    fn topics_of_vendors_are_selected_only_by_name() {
        for all in [selection(&[], &[]).unwrap(), selection(&[".*"], &[]).unwrap()] {
            assert!(!all.has_topic("_confluent-metrics") && all.skips_vendor_topic("__amazon_msk_canary"));
            assert!(
                all.has_topic("_confluent-ksql-a_command_topic")
                    && all.has_topic("__amazon_msk_connect_offsets_a")
            );
        }
        let named = selection(&[".*", "_confluent-metrics", r"strimzi\.cruisecontrol\..*"], &[]).unwrap();
        assert!(named.has_topic("_confluent-metrics") && named.has_topic("strimzi.cruisecontrol.metrics"));
        assert!(!named.has_topic("_confluent-command"));
        assert!(
            !selection(&["a"], &[])
                .unwrap()
                .skips_vendor_topic("_confluent-command")
        );
    }

    /// Breaks in production: `--topic orders` also copies `orders-test`.
    #[test]
    fn patterns_match_whole_names() {
        let some = selection(&["orders|users", r"pay\..*"], &[".*-test"]).unwrap();
        for name in ["orders", "users", "pay.eu"] {
            assert!(some.has_topic(name) && some.has_group(name), "{name}");
        }
        for name in ["orders2", "my-users", "pay.eu-test", "pay"] {
            assert!(!some.has_topic(name), "{name}");
        }
        assert!(some.has_group("pay.eu-test") && !some.has_group("orders2"));
    }

    /// Breaks in production: a pattern escapes its anchors, or occupies the controller.
    #[test]
    fn invalid_patterns_are_rejected() {
        for pattern in ["*", "a)|(b", "", "(a{1000}){1000}", &"a".repeat(1_001)] {
            assert!(selection(&[pattern], &[]).is_err(), "{pattern}");
        }
        let error = selection(&[], &["(a"]).unwrap_err();
        assert_eq!(
            error,
            r#"The pattern "(a" is not a regular expression: unclosed group."#
        );
    }
}
