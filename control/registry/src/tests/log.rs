//! The bytes of `_schemas`, the topics of other servers, and compaction.

use serde_json::{Value, json};

use super::harness::{Registry, record, schema_key, with};
use crate::Record;
use crate::planted::{Bug, assert_found};

#[test]
fn records_have_the_bytes_of_confluents_server() {
    let mut registry = Registry::default();
    registry.register(":.a:s", &json!({ "schemaType": "JSON", "schema": "{}" }));
    registry.register("s", &json!({ "schema": r#""int""# }));
    registry.set_level("", "FULL");
    registry.send("PUT /mode/s", &json!({ "mode": "readwrite" }));
    registry.ask("DELETE /subjects/s");
    let text = |record: &Record| {
        String::from_utf8([&record.key, &b" "[..], record.value.as_ref().unwrap()].concat()).unwrap()
    };
    let expected = [
        r#"{"keytype":"CONTEXT","tenant":"default","context":".a","magic":0} {"tenant":"default","context":".a"}"#,
        r#"{"keytype":"SCHEMA","subject":":.a:s","version":1,"magic":1} {"subject":":.a:s","version":1,"id":1,"schemaType":"JSON","schema":"{}","deleted":false}"#,
        r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"subject":"s","version":1,"id":1,"schema":"\"int\"","deleted":false}"#,
        r#"{"keytype":"CONFIG","magic":0} {"compatibilityLevel":"FULL"}"#,
        r#"{"keytype":"MODE","subject":"s","magic":0} {"subject":"s","mode":"READWRITE"}"#,
        r#"{"keytype":"DELETE_SUBJECT","subject":"s","magic":0} {"subject":"s","version":1}"#,
    ];
    assert_eq!(registry.log.iter().map(text).collect::<Vec<_>>(), expected);
    // The MD5 of `{}`.
    let ids = registry.ask("GET /schemas/guids/99914b93-2bd3-7a50-b983-c5e7c90ae93b/ids");
    assert_eq!(ids, json!([{ "context": ".a", "id": 1 }]));
}

fn delete_the_newest_schema() -> Registry {
    let mut registry = Registry::default();
    for subject in ["a", "b", ":.c:a"] {
        registry.register(subject, &record(&subject[subject.len() - 1..], &[]));
    }
    for subject in ["b", ":.c:a"] {
        registry.ask(&format!("DELETE /subjects/{subject}"));
        registry.ask(&format!("DELETE /subjects/{subject}?permanent=true"));
    }
    registry
}

fn assert_new_ids(mut registry: Registry) {
    let ids = ["new", ":.c:new"].map(|subject| registry.register(subject, &record("New", &[])));
    assert_eq!(ids, [3, 2], "an id is given out twice");
}

#[test]
fn the_id_of_a_deleted_schema_is_never_given_out_again() {
    assert_found(
        Bug::HardDeleteForgetsHighestId,
        || assert_new_ids(delete_the_newest_schema()),
        "twice",
    );
    assert_found(
        Bug::HighestIdNotStored,
        || assert_new_ids(delete_the_newest_schema().compacted()),
        "twice",
    );
}

#[test]
fn any_write_stores_the_highest_ids_again_after_another_server_has_erased_them() {
    let mut registry = delete_the_newest_schema();
    registry.append_foreign(r#"{"keytype":"NOOP","magic":0}"#, Value::Null);
    registry.set_level("", "FULL");
    assert_new_ids(registry.compacted());
}

/// Breaks in production: after a failover, an id that the source has given denotes another schema.
#[test]
fn a_failover_skips_ids_once_in_every_context() {
    let mut registry = Registry::default();
    for subject in ["a", ":.c:a"] {
        registry.register(subject, &record("Old", &[]));
    }
    registry.append(registry.state.skip_ids("first").unwrap());
    let mut registry = registry.compacted();
    assert_eq!(registry.register("b", &record("Old", &[])), 1);
    let ids =
        ["new", ":.c:new", ":.unseen:new"].map(|subject| registry.register(subject, &record("New", &[])));
    assert_eq!(ids, [100_002, 100_002, 100_001]);

    // This replaces the record of the highest ids.
    registry.ask("DELETE /subjects/new");
    registry.ask("DELETE /subjects/new?permanent=true");
    let mut registry = registry.compacted();
    assert_eq!(registry.state.skip_ids("first"), None);
    registry.append(registry.state.skip_ids("second").unwrap());
    let ids = ["later", ":.other:later"].map(|subject| registry.register(subject, &record("Later", &[])));
    assert_eq!(ids, [200_003, 200_001]);
    registry.check();
}

/// Breaks in production: a registry with an imported id near the limit takes no schema after a failover.
#[test]
fn a_skip_leaves_ids() {
    let mut registry = Registry::default();
    registry.append_foreign(
        &schema_key("s", 1),
        json!({ "id": i32::MAX - 10, "schema": r#""int""# }),
    );
    registry.append(registry.state.skip_ids("first").unwrap());
    assert_eq!(registry.register("new", &record("New", &[])), i32::MAX - 4);
}

#[test]
fn a_deletion_reaches_every_spelling_of_a_key() {
    let mut registry = Registry::default();
    for key in [
        r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":0}"#,
        r#"{"subject":"s","version":1,"magic":1,"keytype":"SCHEMA"}"#,
        r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1,"seq":7,"node":0}"#,
        r#"{"keytype": "SCHEMA", "subject": ":.:s", "version": 1, "magic": 1}"#,
    ] {
        registry.append_foreign(key, json!({ "id": 5, "schema": r#""int""# }));
    }
    registry.append_foreign(
        r#"{"keytype":"CONFIG","subject":null,"magic":0}"#,
        json!({ "compatibilityLevel": "NONE" }),
    );
    registry.append_foreign(
        r#"{"keytype":"MODE","subject":"s","magic":0,"seq":9}"#,
        json!({ "mode": "IMPORT" }),
    );
    assert_eq!(
        registry.ask("DELETE /config"),
        json!({ "compatibilityLevel": "NONE" })
    );
    registry.ask("DELETE /subjects/s");
    assert_eq!(registry.ask("DELETE /subjects/s?permanent=true"), json!([1]));
    assert_eq!(registry.compacted().log.len(), 1, "only the highest id stays");
    registry.check();
}

#[test]
fn unreadable_records_are_counted_and_their_ids_stay_taken() {
    let mut registry = Registry::default();
    registry.append_foreign(&schema_key("s", 1), json!({ "id": 1, "schema": r#""int""# }));
    registry.append_foreign(
        &schema_key("collides", 1),
        json!({ "id": 1, "schema": r#""long""# }),
    );
    registry.append_foreign(
        &schema_key("xml", 1),
        json!({ "id": 9, "schemaType": "XML", "schema": "<a/>" }),
    );
    registry.append_foreign(&schema_key("s", 0), json!({ "id": 2, "schema": r#""long""# }));
    registry.append_foreign(
        r#"{"keytype":"CONFIG","magic":0}"#,
        json!({ "compatibilityLevel": "SOME" }),
    );
    for key in ["", "[", r#"{"keytype":"NEW"}"#, &"[".repeat(100_000)] {
        registry.append_foreign(key, json!({}));
    }
    registry.append_foreign(r#"{"keytype":"ASSOC","magic":0}"#, json!({}));
    assert_eq!(registry.state.counts().unreadable_records, 8);
    assert_eq!(registry.ask("GET /subjects"), json!(["s"]));
    assert_eq!(registry.register("next", &record("R", &[])), 10);
}

#[test]
fn a_text_that_another_server_has_printed_is_found_and_stays_as_it_is() {
    let mut registry = Registry::default();
    let text =
        r#"{"fields": [{"default": null, "name": "a", "type": "string"}], "name": "R", "type": "record"}"#;
    let ours = r#"{"type":"record","name":"R","fields":[{"name":"a","type":"string","default":null}]}"#;
    registry.append_foreign(&schema_key("s", 1), json!({ "id": 4, "schema": text }));
    registry.append_foreign(&schema_key("twin", 1), json!({ "id": 4, "schema": ours }));
    assert_eq!(
        registry.send("POST /subjects/s", &json!({ "schema": ours }))["schema"],
        text
    );
    assert_eq!(registry.register("twin", &json!({ "schema": ours })), 4);
    assert_eq!(
        registry.register("new", &json!({ "schema": ours })),
        42201,
        "a new version needs valid defaults"
    );
    registry.send("PUT /config/new", &json!({ "validateNewSchemas": false }));
    assert_eq!(registry.register("new", &json!({ "schema": ours })), 5);
}

#[test]
fn cleared_versions_do_not_come_back() {
    let mut registry = Registry::default();
    for version in [1, 2] {
        registry.append_foreign(
            &schema_key("s", version),
            with(record("R", &[]), json!({ "id": 1 })),
        );
    }
    registry.ask("DELETE /subjects/s");
    registry.append_foreign(r#"{"keytype":"CLEAR_SUBJECT","magic":0}"#, json!({}));
    assert_eq!(registry.ask("GET /schemas/ids/1"), 40403);
    registry.register("s", &record("New", &[]));
    registry.ask("DELETE /subjects/s");
    registry.check();
}

#[test]
fn compaction_at_any_moment_changes_no_answer() {
    for seed in 0..8_u64 {
        let mut random = seed;
        let mut below = |bound: u64| {
            random = random
                .wrapping_mul(6364136223846793005)
                .wrapping_add(1442695040888963407);
            (random >> 33) % bound
        };
        let (mut whole, mut compacted) = (Registry::default(), Registry::default());
        for _ in 0..200 {
            let subject = ["a", "b", ":.c:a"][below(3) as usize];
            let schema = with(
                record("R", &[]),
                json!({ "metadata": { "properties": { "n": below(12) } } }),
            );
            let (version, permanent) = (1 + below(4), below(2) == 0);
            let (line, body) = match below(12) {
                0..4 => (format!("POST /subjects/{subject}/versions"), schema),
                4 => (
                    format!("POST /subjects/{subject}/versions"),
                    with(schema, json!({ "id": below(20), "version": version })),
                ),
                5..8 => (
                    format!("DELETE /subjects/{subject}/versions/{version}?permanent={permanent}"),
                    Value::Null,
                ),
                8..10 => (
                    format!("DELETE /subjects/{subject}?permanent={permanent}"),
                    Value::Null,
                ),
                10 => (
                    format!("PUT /mode/{subject}?force={permanent}"),
                    json!({ "mode": "IMPORT" }),
                ),
                _ => (format!("DELETE /mode/{subject}"), Value::Null),
            };
            assert_eq!(
                compacted.send(&line, &body),
                whole.send(&line, &body),
                "seed {seed}: {line}"
            );
            compacted = compacted.compacted();
        }
        whole.check();
    }
}
