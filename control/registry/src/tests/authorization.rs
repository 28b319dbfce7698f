//! Subjects follow the access control entries of their topics.

use serde_json::{Value, json};
use types::AclOperation::{self, Alter, AlterConfigs, Delete, Describe, Write};

use super::harness::{Registry, record, referring};
use crate::{Authorizer, Denial, Resource};

/// A client that may describe the topic `orders`, and do one more thing there.
fn on_orders(allowed: AclOperation) -> impl Authorizer {
    move |operation, resource: Resource<'_>| {
        resource == Resource::Topic("orders") && [Describe, allowed].contains(&operation)
    }
}

/// Ids 1 to 3 are `orders-value` and its references. Ids 4 and 5 belong to others.
fn registry() -> Registry {
    let mut registry = Registry::default();
    registry.register("Base", &record("Base", &["a"]));
    registry.register("Middle", &referring("Middle", &["Base"]));
    registry.register("orders-value", &referring("Order", &["Middle"]));
    registry.register("Base", &record("Base", &[]));
    registry.register("Secret", &record("Secret", &[]));
    registry.register("salaries-value", &record("Secret", &[]));
    registry
}

#[test]
fn each_change_needs_its_own_operation() {
    for (needed, line, body) in [
        (Write, "POST /subjects/orders-key/versions", record("Key", &[])),
        (
            AlterConfigs,
            "PUT /config/orders-value",
            json!({ "compatibility": "NONE" }),
        ),
        (
            AlterConfigs,
            "PUT /mode/orders-value",
            json!({ "mode": "READONLY" }),
        ),
        (Delete, "DELETE /subjects/orders-value", Value::Null),
        (Delete, "DELETE /subjects/orders-value/versions/1", Value::Null),
    ] {
        for held in [Describe, Write, AlterConfigs, Delete] {
            let outcome = registry().outcome(&on_orders(held), line, &body);
            let denial = (held != needed).then(|| Denial {
                operation: needed,
                topic: Some("orders".into()),
            });
            assert_eq!(
                (outcome.records.is_empty(), outcome.denial),
                (held != needed, denial),
                "{line} {held:?}"
            );
        }
    }
}

#[test]
fn global_settings_and_imports_need_the_cluster() {
    for (line, body) in [
        ("PUT /config", json!({})),
        ("PUT /mode/orders-key", json!({ "mode": "IMPORT" })),
    ] {
        let outcome = registry().outcome(&on_orders(AlterConfigs), line, &body);
        assert_eq!(
            outcome.denial,
            Some(Denial {
                operation: Alter,
                topic: None
            }),
            "{line}"
        );
    }
}

#[test]
fn a_consumer_reads_its_schemas_and_their_references_and_nothing_else() {
    let mut registry = registry();
    let mut get =
        |target: &str| registry.send_as(&on_orders(Describe), &format!("GET {target}"), &Value::Null);
    for target in [
        "/schemas/ids/1",
        "/schemas/ids/3",
        "/subjects/Base/versions/1",
        "/subjects/Middle/versions/latest",
    ] {
        assert!(get(target).is_object(), "{target}");
    }
    for target in [
        "/schemas/ids/4",
        "/schemas/ids/5/subjects",
        "/subjects/Base/versions/2",
        "/subjects/none/versions/1",
        "/config",
    ] {
        assert_eq!(get(target), 40301, "{target}");
    }
    assert_eq!(get("/subjects"), json!(["orders-value"]));
    assert_eq!(get("/schemas").as_array().unwrap().len(), 1);
}

#[test]
fn neither_a_reference_nor_an_alias_reveals_a_schema() {
    let mut registry = registry();
    let writer = on_orders(Write);
    assert_eq!(
        registry.send_as(
            &writer,
            "POST /subjects/orders-key/versions",
            &referring("Key", &["Secret"])
        ),
        40301
    );
    registry.send("PUT /config/orders-key", &json!({ "alias": "salaries-value" }));
    assert_eq!(
        registry.send_as(&writer, "GET /subjects/orders-key/versions/1", &Value::Null),
        40301
    );
    let answer = registry
        .outcome(&writer, "GET /schemas/ids/5", &Value::Null)
        .response
        .body;
    assert!(!String::from_utf8(answer).unwrap().contains("salaries"));
}

#[test]
fn a_producer_repeats_the_registration_of_its_references_but_cannot_change_them() {
    let mut registry = registry();
    let mut post = |target: &str, body| registry.send_as(&on_orders(Write), &format!("POST {target}"), &body);
    assert_eq!(post("/subjects/Base/versions", record("Base", &["a"]))["id"], 1);
    assert_eq!(post("/subjects/Middle", referring("Middle", &["Base"]))["id"], 2);
    assert_eq!(post("/subjects/Base", record("Base", &[])), 40301);
    assert_eq!(post("/subjects/Middle/versions", record("Middle", &[])), 40301);
}
