use config::{BrokerConfig, MIRROR, RESTORED, Settings};

use super::*;

type Pairs<'a> = &'a [(&'a str, &'a str)];

const NEW: Target<'static> = new(3, false);

const fn new(replication_factor: i16, is_tiered: bool) -> Target<'static> {
    Target::New {
        replication_factor,
        source_replication_factor: 3,
        is_tiered,
    }
}

/// The rules of a cluster with this `server.properties`.
fn rules(file: &str) -> ConfigRules {
    let mut settings = Settings::default();
    settings.add_file(file.as_bytes()).unwrap();
    let (broker, none) = (BrokerConfig::from_settings(settings).unwrap().0, Overrides::new());
    ConfigRules::new(ConfigView::new(&broker, &none, &none), false)
}

fn overrides(pairs: Pairs<'_>) -> Overrides {
    let owned = pairs
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    owned.collect()
}

/// The overrides in `pairs`, plus the overrides that every mirror has.
fn pinned(pairs: Pairs<'_>) -> Overrides {
    let defaults = [
        ("cleanup.policy", "delete"),
        ("retention.bytes", "-1"),
        ("retention.ms", "604800000"),
    ];
    let mut all = overrides(&defaults);
    all.extend(overrides(pairs));
    all
}

/// A topic whose brokers have Kafka's defaults, except for `inherited`.
fn source(inherited: Pairs<'_>, own: Pairs<'_>) -> Vec<SourceConfig> {
    let (mut values, own) = (rules("").defaults, overrides(own));
    values.extend(overrides(inherited));
    values.extend(own.clone());
    let configs = values.into_iter().map(|(name, value)| SourceConfig {
        is_override: own.contains_key(&name),
        is_set: own.contains_key(&name),
        name,
        value: Some(value),
    });
    configs.collect()
}

fn omitted(carried: &MirrorConfigs) -> Vec<&str> {
    let names = carried.omissions.iter();
    let mut names: Vec<&str> = names.map(|one| one.what.trim_start_matches("config ")).collect();
    names.sort_unstable();
    names
}

/// Breaks in production: `mirror verify` passes a mirror that deletes what its source keeps, or fails for a config that never follows.
#[test]
fn only_configs_that_follow_can_differ() {
    let there = source(
        &[("retention.ms", "-1"), ("segment.bytes", "104857600")],
        &[
            ("flush.messages", "1"),
            ("min.insync.replicas", "3"),
            ("preallocate", "true"),
        ],
    );
    let stale = source(&[], &[("segment.jitter.ms", "5")]);
    assert_eq!(
        Vec::from_iter(differing_configs(&there, &stale)),
        [
            ["preallocate", "true", "false"],
            ["retention.ms", "-1", "604800000"],
            ["segment.jitter.ms", "0", "5"]
        ]
    );
    let followed = rules("").carry("t", &there, NEW).followed;
    let followed = Vec::from_iter(
        followed
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str())),
    );
    assert_eq!(differing_configs(&there, &source(&[], &followed)).count(), 0);
}

/// Breaks in production: every mirror gets dozens of overrides, so the defaults of this cluster no longer apply to it.
#[test]
fn equal_values_and_tuning_make_no_override_but_for_retention() {
    let inherited = [
        ("message.format.version", "3.0-IV1"),
        ("segment.bytes", "104857600"),
        ("flush.messages", "1"),
        ("retention.ms", " 604800000"),
    ];
    assert_eq!(
        rules("").carry("t", &source(&inherited, &[]), NEW),
        MirrorConfigs {
            followed: pinned(&[]),
            ..MirrorConfigs::default()
        }
    );
}

/// Breaks in production: an operator lowers a default of this cluster, and a mirror removes tombstones that the source keeps.
#[test]
fn a_compacted_mirror_depends_on_no_default() {
    let compact = ("cleanup.policy", "compact");
    let kept = [
        compact,
        ("delete.retention.ms", "86400000"),
        ("min.compaction.lag.ms", "0"),
    ];
    assert_eq!(
        rules("").carry("t", &source(&[], &[compact]), NEW).followed,
        pinned(&kept)
    );
}

/// Breaks in production: the mirror deletes records that the source keeps, or rejects records that the source accepts.
#[test]
fn inherited_values_follow_if_the_defaults_differ() {
    let inherited = [("retention.ms", "-1"), ("max.message.bytes", "8388608")];
    let carried = rules("").carry("t", &source(&inherited, &[]), NEW);
    assert_eq!(carried.followed, pinned(&inherited));
    let carried =
        rules("log.retention.hours=1\nlog.cleanup.policy=compact").carry("t", &source(&[], &[]), NEW);
    let kept = [("retention.ms", "604800000"), ("cleanup.policy", "delete")];
    assert_eq!(carried.followed, pinned(&kept));
}

/// Breaks in production: a source that hides its retention gets a mirror that deletes after seven days.
#[test]
fn an_unknown_retention_deletes_nothing() {
    let mut configs = source(&[], &[("cleanup.policy", "none")]);
    configs.retain(|config| config.name != "retention.ms");
    let carried = rules("").carry("t", &configs, NEW);
    assert_eq!(
        carried.followed,
        pinned(&[("cleanup.policy", ""), ("retention.ms", "-1")])
    );
    assert!(omitted(&carried).contains(&"retention.ms"));
}

/// Breaks in production: one config that this cluster rejects keeps the topic from being copied, or vanishes unnoticed.
#[test]
fn overrides_follow_or_are_listed() {
    let left_out = [
        ("confluent.placement.constraints", "secret"),
        ("confluent.value.schema.validation", "true"),
        ("flush.messages", "1"),
        ("leader.replication.throttled.replicas", "0:1"),
        ("message.format.version", "2.8"),
        ("remote.storage.enable", "true"),
        (RESTORED, "1,1,1,c/topics/t-i"),
        ("segment.bytes", "1024"),
    ];
    let kept = [("retention.ms", "604800000"), ("preallocate", "true")];
    let configs = source(
        &[],
        &[left_out.as_slice(), kept.as_slice(), [(MIRROR, "{}")].as_slice()].concat(),
    );
    let carried = rules("").carry("t", &configs, NEW);
    assert_eq!(carried.followed, pinned(&kept));
    assert_eq!(omitted(&carried), left_out.map(|(name, _)| name));
    assert!(carried.local.is_empty() && !format!("{carried:?}").contains("secret"));
    let with_registry = ConfigRules {
        has_registry: true,
        ..rules("")
    };
    let followed = with_registry.carry("t", &configs, NEW).followed;
    assert!(followed.contains_key("confluent.value.schema.validation"));
}

/// Breaks in production: a topic loses the protection against power failures or lost records that it had on the source.
#[test]
fn durability_is_never_weaker_than_on_the_source() {
    let page_cache = overrides(&[("ringlog.durability", "page-cache")]);
    let flushed = [("flush.messages", "1")];
    let existing = Target::Existing {
        overrides: &page_cache,
        replica_count: 3,
    };
    let carried = rules("").carry("t", &source(&flushed, &[]), existing);
    assert_eq!(carried.followed, pinned(&flushed));
    let carried = rules("unclean.leader.election.enable=true").carry("t", &source(&[], &[]), NEW);
    assert_eq!(carried.followed, pinned(&[(UNCLEAN, "false")]));
    let unclean = [(UNCLEAN, "true")];
    let carried = rules("").carry("t", &source(&unclean, &[]), NEW);
    assert_eq!(
        (&carried.followed, omitted(&carried)),
        (&pinned(&[]), vec![UNCLEAN])
    );
    assert_eq!(
        rules("").carry("t", &source(&[], &unclean), NEW).followed,
        pinned(&unclean)
    );
}

/// Breaks in production: after the promotion, a restart of one broker stops all writes, or acks=all means one replica.
#[test]
fn min_insync_replicas_fit_the_replication_factor() {
    let carry = |minimum: &str, factor| {
        rules("").carry(
            "t",
            &source(&[(MIN_INSYNC_REPLICAS, minimum)], &[]),
            new(factor, false),
        )
    };
    assert!(carry("2", 3).local.is_empty() && carry("2", 3).omissions.is_empty());
    assert_eq!(carry("3", 3).local, overrides(&[(MIN_INSYNC_REPLICAS, "3")]));
    // The topic's own value is kept. One that had to be lowered is left to the default, which rises when the mirror grows.
    let own = |minimum: &str, factor| {
        let source = source(&[], &[(MIN_INSYNC_REPLICAS, minimum)]);
        rules("").carry("t", &source, new(factor, false)).local
    };
    assert_eq!(own("1", 3), overrides(&[(MIN_INSYNC_REPLICAS, "1")]));
    assert_eq!(own("2", 3), overrides(&[(MIN_INSYNC_REPLICAS, "2")]));
    assert!(own("2", 1).is_empty());
    assert_eq!(carry("3", 2).local, overrides(&[(MIN_INSYNC_REPLICAS, "2")]));
    let lowered = carry("2", 2);
    assert_eq!(
        (lowered.local.len(), omitted(&lowered)),
        (0, vec![MIN_INSYNC_REPLICAS])
    );
}

/// Breaks in production: the controller rejects a tiered mirror, or the mirror fills the disks.
#[test]
fn tiered_mirrors_get_valid_local_limits() {
    let local = |file: &str, own: Pairs<'_>| rules(file).carry("t", &source(&[], own), new(3, true)).local;
    let tiered = (REMOTE_STORAGE_ENABLE, "true");
    assert_eq!(local("", &[]), overrides(&[tiered]));
    assert_eq!(
        local("", &[("cleanup.policy", "delete,compact")]),
        Overrides::new()
    );
    let limited = [tiered, ("local.retention.ms", "60000")];
    assert_eq!(local("", &limited), overrides(&limited));
    assert_eq!(
        local("log.local.retention.ms=86400000", &[("retention.ms", "3600000")]),
        overrides(&[tiered, ("local.retention.ms", "-2")])
    );
}

/// Breaks in production: the mirror compacts by configs that the source has just replaced, or never compacts.
#[test]
fn a_mirror_compacts_only_while_its_source_keeps_no_more() {
    let compacted = ("cleanup.policy", "compact");
    let (broker, none) = (
        BrokerConfig::from_settings(Settings::default()).unwrap().0,
        Overrides::new(),
    );
    let mirror = ConfigView::new(&broker, &none, &none).topic(&overrides(&[compacted]));
    let allows = |own: Pairs<'_>| compacts_as_much(&source(&[], own), &mirror);
    assert!(allows(&[compacted]));
    assert!(allows(&[
        ("cleanup.policy", "compact,delete"),
        ("delete.retention.ms", "1")
    ]));
    assert!(!allows(&[]));
    assert!(!allows(&[compacted, ("min.compaction.lag.ms", "1")]));
    assert!(!allows(&[compacted, ("delete.retention.ms", "86400001")]));
}
