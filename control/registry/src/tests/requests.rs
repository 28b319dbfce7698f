//! Requests as scripts write them, and members that must not be dropped.

use serde_json::{Value, json};

use super::harness::{Registry, record, referring, with};
use crate::{AllowAll, Request, Route, Server};

fn with_field(field: Value) -> Value {
    json!({ "schema": json!({ "type": "record", "name": "R", "fields": [field] }).to_string() })
}

/// Breaks in production: the version passes BACKWARD, and Java's consumers cannot read the older records with it.
#[test]
fn a_new_default_must_fit_its_type_unless_the_config_allows_it() {
    let mut registry = Registry::default();
    registry.register("s", &record("R", &[]));
    let wrong = with_field(json!({ "name": "a", "type": "long", "default": "0" }));
    assert_eq!(registry.register("s", &wrong), 42201);
    let verdict = registry.send("POST /compatibility/subjects/s/versions?verbose=true", &wrong);
    assert_eq!(verdict["is_compatible"], false);
    registry.send("PUT /config/s", &json!({ "validateNewSchemas": false }));
    assert_eq!(registry.register("s", &wrong), 2);
    registry.ask("DELETE /config/s");
    assert_eq!(
        registry.register("s", &wrong),
        2,
        "a running producer repeats its request"
    );
    registry.check();
}

#[test]
fn numbers_and_booleans_may_be_quoted() {
    let mut registry = Registry::default();
    registry.register("7", &record("Base", &[]));
    let mut with_version = |version: Value| {
        let references =
            json!({ "references": [{ "name": "Base", "subject": 7, "version": version }], "id": "" });
        registry.register("s", &with(referring("R", &["Base"]), references))
    };
    for version in [json!(1), json!("1"), json!(" 1"), json!(1.0), json!("-1")] {
        assert_eq!(with_version(version), 2);
    }
    for version in [json!("one"), json!(1e10), json!([1]), json!(true)] {
        assert_eq!(with_version(version), 400);
    }
    let config = registry.send(
        "PUT /config/t",
        &json!({ "normalize": "True", "validateRules": 0 }),
    );
    assert_eq!(config, json!({ "normalize": true, "validateRules": false }));
    registry.send("PUT /mode/u", &json!({ "mode": "IMPORT" }));
    assert_eq!(
        registry.register(
            "u",
            &with(record("U", &[]), json!({ "id": "70", "version": "3" }))
        ),
        70
    );
    registry.check();
}

#[test]
fn a_body_may_have_any_encoding_of_json() {
    let registry = Registry::default();
    let answer = |body: &[u8]| match Route::parse(&Request::new("PUT", "/config/s", body)) {
        Ok(route) => {
            registry
                .state
                .answer(&route, &AllowAll, &Server::default())
                .response
        }
        Err(response) => response,
    };
    let plain = r#"{"alias":"é😀"}"#;
    for text in [plain.to_owned(), format!("\u{feff}{plain}\r\n")] {
        let utf_16 = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(text.encode_utf16().flat_map(bytes));
        let utf_32 = |bytes: fn(u32) -> [u8; 4]| Vec::from_iter(text.chars().map(u32::from).flat_map(bytes));
        let wide = [
            utf_16(u16::to_le_bytes),
            utf_16(u16::to_be_bytes),
            utf_32(u32::to_le_bytes),
            utf_32(u32::to_be_bytes),
        ];
        assert_eq!(answer(text.as_bytes()).body, plain.as_bytes());
        for body in wide {
            assert_eq!(answer(&body).body, plain.as_bytes());
            assert_eq!(answer(&body[..body.len() - 1]).status, 400);
        }
    }
}

/// Breaks in production: a field counts as tagged for encryption, and is written in plain text.
#[test]
fn a_request_that_would_lose_tags_is_rejected() {
    let mut registry = Registry::default();
    let tags =
        json!([{ "schemaEntity": { "entityPath": "R.a", "entityType": "sr_field" }, "tags": ["PII"] }]);
    let plain = record("R", &["a"]);
    let propagating = |request: &Value| {
        with(
            request.clone(),
            json!({ "propagateSchemaTags": true, "schemaTagsToAdd": [] }),
        )
    };
    assert_eq!(registry.register("s", &propagating(&plain)), 1);
    for member in ["schemaTagsToAdd", "schemaTagsToRemove"] {
        assert_eq!(
            registry.register("s", &with(plain.clone(), json!({ member: tags }))),
            42205
        );
    }
    let tagged = propagating(&with_field(
        json!({ "name": "a", "type": "int", "confluent:tags": ["PII"] }),
    ));
    assert_eq!(
        [registry.register("s", &tagged), registry.register("s", &tagged)],
        [2, 2]
    );
    assert_eq!(registry.register("s", &propagating(&record("R", &[]))), 42205);
    registry.check();
}
