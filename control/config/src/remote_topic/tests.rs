use super::*;
use crate::{BrokerConfig, ConfigView, Settings, TopicConfig};

const BUCKET: &str = "ringlog.remote.url=file:///old";

fn topic(file: &str, own: &str) -> TopicConfig {
    let mut settings = Settings::default();
    settings.add_file(file.as_bytes()).unwrap();
    let (broker, none) = (BrokerConfig::from_settings(settings).unwrap().0, Overrides::new());
    let pairs = own.split(' ').filter_map(|pair| pair.split_once('='));
    let own = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
    ConfigView::new(&broker, &none, &none).topic(&own.collect())
}

#[test]
fn local_limits_and_lags_are_resolved() {
    let remote = topic(
        BUCKET,
        "retention.ms=9 remote.copy.lag.ms=-1 remote.copy.lag.bytes=-1",
    )
    .remote;
    assert_eq!(
        (remote.local_retention_ms, remote.copy_lag_ms),
        (Some(9), Some(9))
    );
    assert_eq!(
        (remote.local_retention_bytes, remote.copy_lag_bytes),
        (None, None)
    );
    let file = format!("{BUCKET}\nlog.local.retention.ms=5\nlog.local.retention.bytes=7");
    let remote = topic(&file, "retention.bytes=3").remote;
    assert_eq!(
        (remote.local_retention_ms, remote.local_retention_bytes),
        (Some(5), Some(3))
    );
}

/// Breaks in production: `remote.copy.lag.ms` alone delays nothing, or the broker's defaults are ignored.
#[test]
fn the_lags_have_kafkas_defaults() {
    let lags = |file: &str, own| {
        let remote = topic(file, own).remote;
        (remote.copy_lag_ms, remote.copy_lag_bytes)
    };
    assert_eq!(lags(BUCKET, ""), (Some(0), None));
    assert_eq!(
        lags(BUCKET, "remote.copy.lag.ms=5 local.retention.bytes=7"),
        (Some(5), Some(7))
    );
    let file = format!("{BUCKET}\nlog.remote.copy.lag.ms=3\nlog.remote.copy.lag.bytes=4");
    assert_eq!(lags(&file, ""), (Some(3), Some(4)));
}

/// Breaks in production: the cleaner rewrites segments that were uploaded, because a broker's default has changed.
#[test]
fn a_topic_is_tiered_or_compacted() {
    let file = format!("{BUCKET}\nlog.cleanup.policy=compact");
    let tiered = topic(&file, "remote.storage.enable=true");
    assert!(tiered.remote.is_tiered && !tiered.remote.has_backup && !tiered.cleanup_policy.compact);
    assert!(topic(&file, "").remote.has_backup);
    assert!(!topic(&file, "ringlog.remote.backup=false").remote.has_backup);
    let without = topic("", "remote.storage.enable=true cleanup.policy=compact").remote;
    assert!(!without.is_tiered && !without.has_backup);
}

/// Breaks in production: the deletion of a restored topic empties a folder with other topics.
#[test]
fn only_a_topics_folder_can_be_restored() {
    let text = "2,1000,5000,c/topics/t-id";
    assert_eq!(Restored::parse(text).unwrap().to_string(), text);
    let drill = Restored::parse("drill,1000,5000,c/topics/t-id").unwrap();
    assert!(drill.is_drill() && drill.to_string().starts_with("drill,1000,"));
    for prefix in [
        "",
        "c",
        "c/topics",
        "c/topics/",
        "topics/t",
        "/c/topics/t",
        "c/topics/..",
        "c/cluster/1",
    ] {
        assert!(Restored::parse(&format!("1,0,0,{prefix}")).is_err(), "{prefix}");
    }
    for numbers in [
        "0,0,0",
        "1,-1,0",
        "1,2147483647,0",
        "1,0,9223372036854775807",
        "1,0",
        "a,0,0",
    ] {
        assert!(
            Restored::parse(&format!("{numbers},c/topics/t")).is_err(),
            "{numbers}"
        );
    }
}
