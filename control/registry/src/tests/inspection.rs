//! The check of another server's topic.

use serde_json::{Value, json};

use super::harness::{Registry, record, referring, schema_key, with};
use crate::{Impact, Inspection, Report};

fn inspect(registry: &Registry) -> Report {
    let mut inspection = Inspection::default();
    for (offset, record) in (0..).zip(&registry.log) {
        inspection.replay(offset, &record.key, record.value.as_deref());
    }
    inspection.finish()
}

#[test]
fn a_sound_topic_has_no_findings_about_records_that_were_replaced() {
    let mut registry = Registry::default();
    registry.register("Base", &record("Base", &[]));
    registry.register(":.eu:s", &record("R", &[]));
    registry.register("s", &referring("R", &["Base"]));
    for (key, value) in [
        (r#"{"keytype":"MODE","magic":0}"#, json!({ "mode": "FORWARD" })),
        (r#"{"keytype":"ASSOC","magic":0}"#, json!({})),
        (r#"{"keytype":"NOOP","magic":0}"#, json!({})),
    ] {
        registry.append_foreign(key, value);
        registry.append_foreign(key, Value::Null);
    }
    let report = inspect(&registry);
    assert_eq!((report.findings, report.counts.versions), (Vec::new(), 3));
}

/// Breaks in production: the check passes, and clients stop after the switch.
#[test]
fn each_finding_names_its_place_and_its_impact() {
    let mut registry = Registry::default();
    let encrypting = json!({ "domainRules": [{ "name": "r", "type": "ENCRYPT" }] });
    let bad_default = r#"{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":null}]}"#;
    for (subject, id, value) in [
        ("fine", 1, record("R", &[])),
        ("twin", 1, record("Other", &[])),
        ("xml", 2, json!({ "schema": "<a/>", "schemaType": "XML" })),
        (
            "orphan",
            3,
            with(referring("R", &["Gone"]), json!({ "deleted": true })),
        ),
        (
            "remote",
            4,
            json!({ "schema": r#"{"$ref":"urn:other"}"#, "schemaType": "JSON" }),
        ),
        ("default", 5, json!({ "schema": bad_default })),
        (
            "rules",
            6,
            with(record("R", &[]), json!({ "ruleSet": encrypting })),
        ),
        (
            "secret",
            7,
            with(
                record("R", &[]),
                json!({ "metadata": { "properties": { "__enc__": "true" } } }),
            ),
        ),
    ] {
        registry.append_foreign(&schema_key(subject, 1), with(value, json!({ "id": id })));
    }
    registry.append_foreign(r#"{"keytype":"ASSOC","magic":0}"#, json!({}));
    registry.append_foreign("", json!({}));
    registry.send("PUT /config/fine", &json!({ "validateFields": true }));
    let findings = inspect(&registry).findings;
    let places = findings
        .iter()
        .map(|it| (it.impact, it.offset, it.subject.as_deref(), it.id));
    assert_eq!(
        Vec::from_iter(places),
        [
            (Impact::Serve, Some(1), Some("twin"), Some(1)),
            (Impact::Serve, Some(2), Some("xml"), Some(2)),
            (Impact::Serve, Some(8), None, None),
            (Impact::Serve, Some(9), None, None),
            (Impact::Serve, None, Some("rules"), Some(6)),
            (Impact::Serve, None, Some("secret"), Some(7)),
            (Impact::Decode, None, Some("orphan"), Some(3)),
            (Impact::Evolve, None, Some("remote"), Some(4)),
            (Impact::Warning, None, Some("default"), Some(5)),
            (Impact::Warning, None, Some("fine"), None),
        ]
    );
}
