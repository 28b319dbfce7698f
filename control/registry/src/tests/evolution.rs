//! Registration, compatibility and deletion.

use serde_json::json;

use super::harness::{Registry, record, with};

#[test]
fn a_schema_has_one_id_however_it_is_written_and_wherever_it_is_registered() {
    let mut registry = Registry::default();
    assert_eq!(
        registry.register("a", &json!({ "schema": r#"{ "type": "string" }"# })),
        1
    );
    assert_eq!(
        registry.register(
            "a",
            &json!({ "schema": r#""string""#, "references": null, "id": -1 })
        ),
        1
    );
    assert_eq!(registry.register("b", &json!({ "schema": r#""string""# })), 1);
    assert_eq!(registry.log.len(), 2);
    assert_eq!(registry.ask("GET /schemas/ids/1/subjects"), json!(["a", "b"]));
    registry.check();
}

#[test]
fn equal_texts_of_two_formats_are_two_schemas() {
    let mut registry = Registry::default();
    let request = json!({ "schema": r#"{"type":"array","items":"int"}"# });
    registry.append_foreign(
        &super::harness::schema_key("json", 1),
        with(request.clone(), json!({ "id": 1, "schemaType": "JSON" })),
    );
    assert_eq!(registry.register("avro", &request), 2);
}

#[test]
fn each_level_compares_in_its_directions_and_with_its_versions() {
    // Without defaults, a reader fits if its fields are among the writer's.
    let candidates = [&["a"][..], &["a", "b"], &["a", "c"], &["a", "b", "c"]];
    for (level, verdicts) in [
        ("NONE", [true, true, true, true]),
        ("BACKWARD", [true, false, true, false]),
        ("BACKWARD_TRANSITIVE", [true, false, false, false]),
        ("FORWARD", [false, false, true, true]),
        ("FORWARD_TRANSITIVE", [false, false, false, true]),
        ("FULL", [false, false, true, false]),
        ("FULL_TRANSITIVE", [false, false, false, false]),
    ] {
        let mut registry = Registry::default();
        registry.set_level("", "NONE");
        registry.register("s", &record("R", &["a", "b"]));
        registry.register("s", &record("R", &["a", "c"]));
        registry.set_level("s", level);
        for (fields, verdict) in candidates.into_iter().zip(verdicts) {
            let answer = registry.send("POST /compatibility/subjects/s/versions", &record("R", fields));
            assert_eq!(answer, json!({ "is_compatible": verdict }), "{level} {fields:?}");
        }
    }
}

#[test]
fn a_refusal_names_the_field_and_an_old_version_is_returned_unchecked() {
    let mut registry = Registry::default();
    registry.register("s", &record("R", &["a", "price"]));
    assert_eq!(registry.register("s", &record("R", &["a"])), 2);
    assert_eq!(registry.register("s", &record("R", &["a", "price"])), 1);
    let message = registry.message("POST /subjects/s/versions", &record("R", &["weight"]));
    assert!(
        message.contains("40901") && message.contains("weight") && message.contains("version 2"),
        "{message}"
    );
}

#[test]
fn deletion_takes_two_steps() {
    let mut registry = Registry::default();
    registry.register("s", &record("R", &["a", "b"]));
    registry.register("s", &record("R", &["a"]));
    registry.set_level("s", "FULL");
    for (line, answer) in [
        ("DELETE /subjects/s/versions/2?permanent=true", json!(40407)),
        ("DELETE /subjects/s?permanent=true", json!(40405)),
        ("DELETE /subjects/s/versions/latest", json!(2)),
        ("DELETE /subjects/s/versions/2", json!(40406)),
        ("GET /subjects/s/versions/2", json!(40402)),
        ("GET /subjects/s/versions?deleted=TRUE", json!([1, 2])),
        ("GET /subjects/s/versions?deletedOnly=true", json!([2])),
        ("DELETE /subjects/s", json!([1])),
        ("DELETE /subjects/s", json!(40404)),
        ("GET /subjects/s/versions", json!(40401)),
        ("GET /subjects?deletedOnly=true", json!(["s"])),
        (
            "GET /schemas/ids/2/versions?deleted=true",
            json!([{ "subject": "s", "version": 2 }]),
        ),
        ("DELETE /subjects/s?permanent=true", json!([1, 2])),
        ("GET /schemas/ids/2", json!(40403)),
        ("GET /config/s", json!(40408)),
        ("DELETE /subjects/s", json!(40401)),
    ] {
        assert_eq!(registry.ask(line), answer, "{line}");
        registry.check();
    }
    let again = registry.send("POST /subjects/s/versions", &record("R", &["a"]));
    assert_eq!((&again["id"], &again["version"]), (&json!(3), &json!(1)));
}

#[test]
fn a_soft_deleted_schema_comes_back_with_its_id_and_a_new_version() {
    let mut registry = Registry::default();
    registry.register("s", &record("R", &["a"]));
    registry.ask("DELETE /subjects/s");
    assert_eq!(registry.send("POST /subjects/s", &record("R", &["a"])), 40401);
    assert_eq!(
        registry.send("POST /subjects/s?deleted=true", &record("R", &["a"]))["version"],
        1
    );
    assert_eq!(registry.register("s", &record("R", &["a"])), 1);
    assert_eq!(registry.ask("GET /subjects/s/versions?deleted=true"), json!([2]));
    registry.check();
}

#[test]
fn normalisation_comes_from_the_query_or_the_config() {
    let mut registry = Registry::default();
    let schema = |text: &str| json!({ "schemaType": "JSON", "schema": text });
    let (sorted, unsorted) = (
        schema(r#"{"title":"t","type":"string"}"#),
        schema(r#"{"type":"string","title":"t"}"#),
    );
    assert_eq!(registry.register("s", &sorted), 1);
    assert_eq!(registry.send("POST /subjects/s", &unsorted), 40403);
    assert_eq!(
        registry.send("POST /subjects/s?normalize=true", &unsorted)["id"],
        1
    );
    registry.send("PUT /config", &json!({ "normalize": true }));
    assert_eq!(registry.register("other", &unsorted), 1);
}

#[test]
fn metadata_and_rules_are_content_and_pass_to_later_versions() {
    let mut registry = Registry::default();
    let rules = json!({ "domainRules": [{ "name": "positive", "kind": "CONDITION", "type": "CEL", "expr": "a > 0", "doc": null }] });
    let extras = json!({ "metadata": { "properties": { "owner": "x" }, "tags": null }, "ruleSet": rules });
    assert_eq!(registry.register("s", &record("R", &["a", "b"])), 1);
    assert_eq!(registry.register("s", &extras), 2);
    assert_eq!(registry.register("s", &record("R", &["a"])), 3);
    assert_eq!(registry.register("s", &record("R", &["a"])), 3);
    let found = registry.ask("GET /subjects/s/metadata?key=owner&value=x");
    assert_eq!(
        (&found["id"], &found["ruleSet"]["domainRules"][0]["mode"]),
        (&json!(3), &json!("WRITEREAD"))
    );
    assert_eq!(registry.ask("GET /subjects/s/metadata?key=owner&value=y"), 40403);

    registry.send(
        "PUT /config/s",
        &json!({ "overrideMetadata": { "properties": { "owner": "y" } } }),
    );
    assert_eq!(registry.register("s", &record("R", &["a"])), 4);
    assert_eq!(registry.register("s", &record("R", &["a"])), 4);
    let unnamed = json!({ "ruleSet": { "domainRules": [{ "type": "CEL" }] } });
    assert_eq!(registry.register("s", &with(record("R", &[]), unnamed)), 42210);
    registry.check();
}

#[test]
fn a_request_for_the_next_version_makes_an_old_schema_the_latest() {
    let mut registry = Registry::default();
    registry.set_level("", "NONE");
    registry.register("s", &record("A", &[]));
    registry.register("s", &record("B", &[]));
    assert_eq!(
        registry.register("s", &with(record("A", &[]), json!({ "version": 7 }))),
        42201
    );
    for _ in 0..2 {
        assert_eq!(
            registry.register("s", &with(record("A", &[]), json!({ "version": -1 }))),
            3
        );
    }
    assert_eq!(
        registry.send("POST /subjects/s", &record("A", &[]))["metadata"]["properties"]["confluent:version"],
        "3"
    );
}

#[test]
fn a_compatibility_group_is_compared_only_with_itself() {
    let mut registry = Registry::default();
    registry.send("PUT /config", &json!({ "compatibilityGroup": "major" }));
    let major = |number: i32, fields| {
        with(
            record("R", fields),
            json!({ "metadata": { "properties": { "major": number } } }),
        )
    };
    assert_eq!(registry.register("s", &major(1, &["a"])), 1);
    assert_eq!(registry.register("s", &major(2, &["b"])), 2);
    assert_eq!(registry.register("s", &major(1, &["b"])), 40901);
}

#[test]
fn a_list_that_is_too_long_is_refused_and_its_pages_are_not() {
    let mut registry = Registry::default();
    let text = format!(
        r#"{{"type":"fixed","name":"F","size":1,"doc":"{}"}}"#,
        "x".repeat(900_000)
    );
    registry.append_foreign(
        &super::harness::schema_key("first", 1),
        json!({ "id": 1, "schema": text }),
    );
    for index in 0..40 {
        registry.append_foreign(
            &super::harness::schema_key(&format!("s{index}"), 1),
            json!({ "id": 1, "schema": text }),
        );
    }
    assert_eq!(registry.ask("GET /schemas"), 42209);
    assert_eq!(
        registry
            .ask("GET /schemas?offset=39&limit=5")
            .as_array()
            .unwrap()
            .len(),
        2
    );
}
