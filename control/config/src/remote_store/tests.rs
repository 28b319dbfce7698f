use super::*;
use crate::{BrokerConfig, Settings};

const KEYS: &str = "ringlog.remote.access.key=id\nringlog.remote.secret.key=geheim";

/// The broker's tiered storage and its warnings, or its errors.
fn start(file: &str) -> Result<(Option<RemoteConfig>, Vec<String>), String> {
    let mut settings = Settings::default();
    settings.add_file(file.as_bytes()).unwrap();
    let (config, warnings) = BrokerConfig::from_settings(settings).map_err(|error| error.to_string())?;
    let warnings = warnings.iter().map(ToString::to_string);
    Ok((
        config.remote,
        warnings.filter(|text| text.contains("remote")).collect(),
    ))
}

#[test]
fn the_url_alone_switches_tiered_storage_on() {
    assert_eq!(start(""), Ok((None, Vec::new())));
    assert_eq!(start("ringlog.remote.url="), Ok((None, Vec::new())));
    let (remote, warnings) = start("ringlog.remote.url=file:///mnt/old").unwrap();
    let remote = remote.unwrap();
    assert_eq!(remote.store.url, RemoteUrl::File("/mnt/old".into()));
    assert_eq!((remote.upload_ms, remote.backup_ms), (3_600_000, 600_000));
    assert!(warnings.is_empty(), "{warnings:?}");
}

/// Breaks in production: a deletion by mistake takes the backup with it, or an erasure misses the deadline that the operator has set up.
#[test]
fn deleted_topics_stay_a_week_unless_deletions_are_hurried() {
    for (more, expected_ms) in [
        ("", 604_800_000),
        ("ringlog.remote.delete.delay.ms=7200000", 604_800_000),
        ("ringlog.remote.delete.delay.ms=60000", 60_000),
        (
            "ringlog.remote.delete.delay.ms=60000\nringlog.remote.keep.deleted.ms=90000",
            90_000,
        ),
        ("ringlog.remote.keep.deleted.ms=0", 0),
    ] {
        let (remote, _) = start(&format!("ringlog.remote.url=file:///mnt/old\n{more}")).unwrap();
        assert_eq!(remote.unwrap().keep_deleted_ms, expected_ms, "{more}");
    }
}

/// Breaks in production: a key is in the log, or a broker asks for credentials at an address that nobody has chosen.
#[test]
fn slips_are_rejected_without_their_secrets() {
    let s3 = format!("ringlog.remote.url=s3://b\n{KEYS}");
    for (file, reason) in [
        (
            "remote.log.storage.system.enable=true",
            "needs ringlog.remote.url",
        ),
        (
            &*format!("{s3}\nremote.log.storage.system.enable=false"),
            "is false",
        ),
        ("ringlog.remote.url=/mnt/old", "file:///PATH"),
        ("ringlog.remote.url=s3://id:geheim@b", "must not contain keys"),
        ("ringlog.remote.url=az://c?sig=geheim", "query"),
        ("ringlog.remote.url=s3://b", "needs credentials"),
        (
            "ringlog.remote.url=s3://b\nringlog.remote.secret.key=geheim",
            "needs credentials",
        ),
        (
            &*format!("{s3}\nringlog.remote.credentials=instance"),
            "does not use",
        ),
        (
            "ringlog.remote.url=az://c\nringlog.remote.credentials=instance",
            "storage account",
        ),
        (
            &*format!("{s3}\nringlog.remote.endpoint=localhost:9000"),
            "https://HOST",
        ),
        ("ringlog.remote.endpoint=http://id:geheim@localhost", "password"),
        (
            "log.dirs=/data\nringlog.remote.url=file:///data/old",
            "inside log.dirs",
        ),
        (
            &*format!("{s3}\nlog.retention.hours=1\nlog.local.retention.ms=-1"),
            "must not be -1",
        ),
    ] {
        let said = start(file).unwrap_err();
        assert!(
            said.contains(reason) && !said.contains("geheim"),
            "{file}: {said}"
        );
    }
}

#[test]
fn unused_settings_cause_a_warning() {
    let (_, warnings) = start("ringlog.remote.region=r").unwrap();
    assert_eq!(
        warnings,
        ["ringlog.remote.region (line 1): has no effect: ringlog.remote.url is not set"]
    );
    let (_, warnings) = start(&format!("ringlog.remote.url=file:///old\n{KEYS}")).unwrap();
    assert_eq!(warnings.len(), 2, "{warnings:?}");
}

#[test]
fn a_command_gets_the_same_store_as_a_broker() {
    let file = format!("ringlog.remote.url=s3://b/p\nringlog.remote.endpoint=http://localhost:9000/\n{KEYS}");
    let pairs = file.lines().filter_map(|line| line.split_once('='));
    let mut properties: Overrides = pairs
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    let store = RemoteStore::from_properties("s3://b/p", &properties).unwrap();
    assert_eq!(store, start(&file).unwrap().0.unwrap().store);
    assert_eq!(store.endpoint.as_deref(), Some("http://localhost:9000"));
    assert!(!format!("{store:?}").contains("geheim"));
    properties.insert(CREDENTIALS.to_owned(), "env".to_owned());
    assert!(RemoteStore::from_properties("s3://b/p", &properties).is_err());
}
