//! Contexts, configs and modes.

use serde_json::json;

use super::harness::{Registry, record, referring, with};
use crate::AllowAll;

#[test]
fn each_context_counts_its_own_ids() {
    let mut registry = Registry::default();
    registry.register("s", &record("Plain", &[]));
    assert_eq!(registry.register(":.a:Base", &record("Base", &[])), 1);
    assert_eq!(
        registry.send(
            "POST /contexts/.a/subjects/Top/versions",
            &referring("Top", &["Base"])
        )["id"],
        2
    );
    for (target, subject) in [
        ("/schemas/ids/1", "s"),
        ("/schemas/ids/1?subject=unknown", "s"),
        ("/schemas/ids/1?subject=:.a:", ":.a:Base"),
        ("/schemas/ids/1?subject=Base", ":.a:Base"),
        ("/contexts/a/schemas/ids/1", ":.a:Base"),
        ("/subjects/Top/versions/1", ":.a:Top"),
        ("/subjects/:.:s/versions/1", "s"),
    ] {
        assert_eq!(
            registry.ask(&format!("GET {target}"))["subject"],
            subject,
            "{target}"
        );
    }
    for (line, answer) in [
        ("GET /schemas/ids/2", json!(40403)),
        ("GET /subjects", json!([":.a:Base", ":.a:Top", "s"])),
        ("GET /subjects?subjectPrefix=", json!(["s"])),
        ("GET /subjects?subjectPrefix=:*:T", json!([":.a:Top"])),
        ("GET /contexts/.a/subjects?offset=1&limit=-1", json!([":.a:Top"])),
        ("GET /contexts", json!([".", ".a"])),
        ("DELETE /contexts/.a", json!(42211)),
    ] {
        assert_eq!(registry.ask(line), answer, "{line}");
    }
    for subject in [":.a:Top", ":.a:Base"] {
        registry.ask(&format!("DELETE /subjects/{subject}"));
        registry.ask(&format!("DELETE /subjects/{subject}?permanent=true"));
    }
    registry.ask("DELETE /contexts/.a");
    assert_eq!(registry.ask("GET /contexts"), json!(["."]));
    registry.check();
}

/// Breaks in production: a broker that lags gives a consumer the schema of another context, and the consumer keeps it.
#[test]
fn an_id_of_a_namesake_is_answered_only_after_catching_up() {
    let mut registry = Registry::default();
    registry.register(":.a:s", &record("A", &[]));
    let may_be_stale = |registry: &mut Registry, subject| {
        let line = format!("GET /schemas/ids/1?subject={subject}");
        registry.outcome(&AllowAll, &line, &json!(null)).may_be_stale
    };
    assert!(may_be_stale(&mut registry, "s"));
    assert!(!may_be_stale(&mut registry, ":.a:s"));
    registry.register("s", &record("B", &[]));
    assert!(!may_be_stale(&mut registry, "s"));
}

#[test]
fn a_config_comes_from_the_nearest_scope() {
    let mut registry = Registry::default();
    let level = |registry: &mut Registry, subject| {
        registry.ask(&format!("GET /config/{subject}?defaultToGlobal=true"))["compatibilityLevel"].clone()
    };
    assert_eq!(level(&mut registry, "s"), "BACKWARD");
    registry.set_level(":.__GLOBAL:", "FULL");
    registry.set_level("", "NONE");
    assert_eq!(
        [level(&mut registry, "s"), level(&mut registry, ":.a:s")],
        ["NONE", "FULL"]
    );
    registry.set_level("s", "FORWARD");
    registry.send("PUT /config/s", &json!({ "normalize": true, "unknown": 1 }));
    assert_eq!(
        registry.ask("GET /config/s"),
        json!({ "compatibilityLevel": "FORWARD", "normalize": true })
    );
    registry.send("PUT /config/s", &json!({ "compatibility": null }));
    assert_eq!(level(&mut registry, "s"), "NONE");
    assert_eq!(
        registry.send("PUT /config", &json!({ "compatibility": "SOME" })),
        42203
    );
    assert_eq!(registry.ask("DELETE /config/other"), 40401);
    registry.check();
}

#[test]
fn an_alias_is_followed_once() {
    let mut registry = Registry::default();
    registry.send("PUT /config/a", &json!({ "alias": "b" }));
    registry.send("PUT /config/b", &json!({ "alias": "a" }));
    registry.register("a", &record("R", &[]));
    assert_eq!(registry.ask("GET /subjects"), json!(["b"]));
}

#[test]
fn read_only_refuses_changes_but_returns_known_schemas() {
    let mut registry = Registry::default();
    registry.register("s", &record("R", &["a"]));
    registry.send("PUT /mode", &json!({ "mode": "READONLY" }));
    assert_eq!(registry.register("s", &record("R", &["a"])), 1);
    assert_eq!(registry.register("s", &record("R", &[])), 42205);
    assert_eq!(registry.ask("DELETE /subjects/s"), 42205);
    assert_eq!(
        registry.send("PUT /config", &json!({ "compatibility": "NONE" })),
        42205
    );
    registry.send("PUT /mode/s", &json!({ "mode": "READWRITE" }));
    assert_eq!(registry.register("s", &record("R", &[])), 2);
    registry.send("PUT /mode", &json!({ "mode": "READONLY_OVERRIDE" }));
    assert_eq!(registry.ask("DELETE /subjects/s"), 42205);
}

#[test]
fn an_import_keeps_ids_versions_and_texts() {
    let mut registry = Registry::default();
    let imported =
        |name, id: i32, version: i32| with(record(name, &[]), json!({ "id": id, "version": version }));
    let import = json!({ "mode": "IMPORT" });
    assert_eq!(registry.register("s", &imported("A", 7, 3)), 42205);
    registry.register("old", &record("Old", &[]));
    assert_eq!(registry.send("PUT /mode", &import), 42205);
    registry.ask("DELETE /subjects/old");
    assert_eq!(registry.send("PUT /mode", &import), import);
    assert_eq!(registry.ask("GET /subjects?deleted=true"), json!([]));
    for (subject, request, answer) in [
        ("s", record("A", &[]), 42205),
        ("s", imported("A", 7, 3), 7),
        ("s", imported("A", 7, 3), 7),
        ("s", imported("B", 5, 1), 5),
        ("t", imported("A", 7, 1), 7),
        ("t", imported("C", 7, 2), 42205),
        ("s", imported("C", 8, 3), 42207),
    ] {
        assert_eq!(
            registry.register(subject, &request),
            answer,
            "{subject} {request}"
        );
    }
    assert_eq!(registry.ask("GET /subjects/s/versions"), json!([1, 3]));
    assert_eq!(
        registry.ask("GET /schemas/ids/7")["schema"],
        record("A", &[])["schema"]
    );
    registry.register(":.full:s", &record("A", &[]));
    registry.send("PUT /mode/:.full:?force=true", &import);
    registry.register(":.full:t", &imported("B", i32::MAX, 1));
    registry.ask("DELETE /mode");
    registry.ask("DELETE /mode/:.full:");
    assert_eq!(registry.register("new", &record("New", &[])), 8);
    assert_eq!(registry.register(":.full:new", &record("New", &[])), 42205);
    registry.check();
}
