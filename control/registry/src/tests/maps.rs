//! Breaks in production: a consumer in Go cannot compile the schema of a producer in Java or Python that has a map.

use serde_json::{Value, json};

use super::harness::{Registry, with};

const DECLARED: &str = concat!(
    "syntax = \"proto3\";\npackage shop;\n\n",
    "message Order {\n  repeated .shop.Order.LinesEntry lines = 1;\n\n  message Line {}\n",
    "  message LinesEntry {\n    option map_entry = true;\n  \n",
    "    string key = 1;\n    .shop.Order.Line value = 2;\n  }\n}\n",
);

const WITH_MAP: &str = r#"syntax = "proto3";
package shop;

message Order {
  map<string, .shop.Order.Line> lines = 1;

  message Line {}
}
"#;

fn request(text: &str) -> Value {
    json!({ "schemaType": "PROTOBUF", "schema": text })
}

#[test]
fn consumers_get_maps_and_both_texts_find_the_version() {
    let mut registry = Registry::default();
    assert_eq!(registry.register("a", &request(DECLARED)), 1);
    let stored = registry.ask("GET /subjects/a/versions/1");
    assert_eq!(stored["schema"], DECLARED);
    let by_guid = format!("GET /schemas/guids/{}", stored["guid"].as_str().unwrap());
    for line in ["GET /schemas/ids/1", by_guid.as_str()] {
        assert_eq!(registry.ask(line)["schema"], WITH_MAP, "{line}");
    }
    assert_eq!(registry.register("a", &request(WITH_MAP)), 1);
    assert_eq!(registry.register("copy", &request(WITH_MAP)), 2);
    assert_eq!(registry.register("copy", &request(DECLARED)), 2);

    let importer = with(
        request("syntax = 'proto3'; import 'a.proto'; message Top { shop.Order order = 1; }"),
        json!({ "references": [{ "name": "a.proto", "subject": "a", "version": 1 }] }),
    );
    assert_eq!(registry.register("top", &importer), 3);
    assert_eq!(registry.ask("GET /subjects/a/versions/1")["schema"], WITH_MAP);
    registry.check();
}

#[test]
fn an_entry_stays_if_a_map_would_change_the_schema() {
    let mut registry = Registry::default();
    let texts = [
        DECLARED.replace("  }\n}", "  }\n  message Later {}\n}"),
        DECLARED.replace("key = 1", "key = 1 [deprecated = true]"),
        format!("{DECLARED}message Other {{ repeated Order.LinesEntry lines = 1; }}"),
    ];
    for (id, text) in (1_i32..).zip(&texts) {
        assert_eq!(registry.register(&format!("s{id}"), &request(text)), id);
        let stored = registry.ask(&format!("GET /subjects/s{id}/versions/1"));
        assert_eq!(
            registry.ask(&format!("GET /schemas/ids/{id}"))["schema"],
            stored["schema"]
        );
    }
    registry.check();
}
