//! References: chains, diamonds and circles.

use serde_json::json;

use super::harness::{Registry, record, referring, schema_key, with};

#[test]
fn a_referenced_version_outlives_its_referrers() {
    let mut registry = Registry::default();
    assert_eq!(registry.register("Top", &referring("Top", &["Base"])), 42201);
    registry.register("Base", &record("Base", &[]));
    assert_eq!(registry.register("Top", &referring("Top", &["Base"])), 2);
    for (line, answer) in [
        ("GET /subjects/Base/versions/latest/referencedby", json!([2])),
        ("DELETE /subjects/Base", json!(42206)),
        ("DELETE /subjects/Top", json!([1])),
        ("DELETE /subjects/Base/versions/1", json!(1)),
        ("DELETE /subjects/Base?permanent=true", json!(42206)),
        ("DELETE /subjects/Top?permanent=true", json!([1])),
    ] {
        assert_eq!(registry.ask(line), answer, "{line}");
        registry.check();
    }
    assert_eq!(
        registry.register("Top", &referring("Top", &["Base"])),
        42201,
        "the reference is soft-deleted"
    );
}

#[test]
fn the_comparison_looks_inside_references() {
    let mut registry = Registry::default();
    registry.set_level("Base", "NONE");
    registry.register("Base", &record("Base", &["a"]));
    registry.register("Top", &referring("Top", &["Base"]));
    let latest = with(
        referring("Top", &["Base"]),
        json!({ "references": [{ "name": "Base", "subject": "Base", "version": -1 }] }),
    );
    registry.register("Base", &record("Base", &["a", "b"]));
    assert_eq!(registry.register("Top", &latest), 40901);
    registry.register("Base", &record("Base", &[]));
    assert_eq!(
        registry.send("POST /subjects/Top/versions", &latest)["references"][0]["version"],
        3
    );
}

#[test]
fn an_avro_schema_in_one_piece_finds_its_version_with_references() {
    let mut registry = Registry::default();
    registry.register("Base", &record("Base", &["a"]));
    registry.register("Top", &referring("Top", &["Base"]));
    let whole = registry.ask("GET /schemas/ids/2?format=resolved")["schema"].clone();
    assert!(whole.as_str().unwrap().contains(r#""name":"a""#), "{whole}");
    assert_eq!(
        registry.send("POST /subjects/Top", &json!({ "schema": whole }))["id"],
        2
    );
}

#[test]
fn stacked_diamonds_are_walked_once() {
    let mut registry = Registry::default();
    let mut below: Vec<String> = Vec::new();
    for level in 0..40 {
        let names = [format!("L{level}"), format!("R{level}")];
        for name in &names {
            let request = referring(name, &below.iter().map(String::as_str).collect::<Vec<_>>());
            assert!(registry.register(name, &request).as_i64().unwrap() <= 80);
        }
        below = names.into();
    }
}

#[test]
fn a_circle_and_an_endless_chain_from_a_mirror_are_refused() {
    let mut registry = Registry::default();
    let mut mirror = |id: i32, name: &str, target: &str| {
        registry.append_foreign(
            &schema_key(name, 1),
            with(referring(name, &[target]), json!({ "id": id })),
        );
    };
    mirror(1, "A", "B");
    mirror(2, "B", "A");
    for link in 3..3000 {
        mirror(link, &format!("C{link}"), &format!("C{}", link + 1));
    }
    assert!(
        registry
            .message("POST /subjects/s/versions", &referring("S", &["A"]))
            .contains("circle")
    );
    assert!(
        registry
            .message("POST /subjects/s/versions", &referring("S", &["C3"]))
            .contains("exceed 1000 schemas")
    );
    assert_eq!(registry.ask("GET /schemas/ids/1")["subject"], "A");
    let nobody = |_, _: crate::Resource<'_>| false;
    assert_eq!(
        registry.send_as(&nobody, "GET /schemas/ids/1", &json!(null)),
        40301
    );
}

#[test]
fn a_parsed_schema_is_forgotten_when_its_reference_changes() {
    let mut registry = Registry::default();
    registry.register("Base", &record("Base", &["old"]));
    registry.register("Top", &referring("Top", &["Base"]));
    assert!(
        registry
            .message("GET /schemas/ids/2?format=resolved", &json!(null))
            .contains("old")
    );
    registry.append_foreign(
        &schema_key("Base", 1),
        with(record("Base", &["new"]), json!({ "id": 3 })),
    );
    assert!(
        registry
            .message("GET /schemas/ids/2?format=resolved", &json!(null))
            .contains("new")
    );
}
