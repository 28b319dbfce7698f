//! A schema that prints in another way gets a second id, and a serializer does not find what was registered.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::DescriptorPool;

use super::{LEGACY, LEGACY_DESCRIPTOR, SHOP, SHOP_DESCRIPTOR, assert_fails, parse, proto3, try_parse};
use crate::protobuf::builtin;
use crate::{Policy, Strictness};

#[test]
fn the_former_text_of_a_descriptor_is_its_source() {
    for (text, descriptor) in [(SHOP, SHOP_DESCRIPTOR), (LEGACY, LEGACY_DESCRIPTOR)] {
        let schema = parse(text);
        assert_eq!(
            (schema.stored_text().as_str(), schema.former_text()),
            (text, None)
        );
        for other in [parse(descriptor), parse(&schema.serialized().unwrap())] {
            assert_eq!(other.former_text().unwrap(), text);
        }
    }
}

#[test]
fn comments_and_blanks_do_not_count() {
    let written = "\u{feff}// first\nsyntax='proto3';enum E{Z=0x0;} /* see a/*.proto */ package p;
        option go_package='a//' 'b'; message A{.p.E e=1[json_name='e'];p.A.B b=2;message B{reserved 1,2;oneof o{A a=3;}}}";
    let expected = "package p;\n\noption go_package = \"a//b\";\n\nmessage A {\n  .p.E e = 1 [json_name = \"e\"];\n  p.A.B b = 2;\n\n  \
        message B {\n    reserved 1, 2;\n  \n    oneof o {\n      A a = 3;\n    }\n  }\n}\nenum E {\n  Z = 0;\n}\n";
    assert_eq!(parse(written).stored_text(), proto3(expected));
}

#[test]
fn normalize_sorts_and_qualifies_but_keeps_the_order_of_messages() {
    let schema = parse(
        "syntax = 'proto2'; package p; import 'google/type/date.proto'; import 'confluent/meta.proto';
        option java_package = 'j'; option go_package = 'g';
        message Z { map<int32, A> m = 2; optional E e = 1 [(confluent.field_meta).tags = 't', (confluent.field_meta).doc = 'd']; }
        message A { reserved 'b', 'a'; reserved 9, 3; } enum E { Y = 1; X = 0; }",
    );
    let expected = r#"package p;

import "confluent/meta.proto";
import "google/type/date.proto";

option go_package = "g";
option java_package = "j";

message Z {
  optional .p.E e = 1 [(confluent.field_meta) = {
    doc: "d",
    tags: "t"
  }];
  map<int32, .p.A> m = 2;
}
message A {
  reserved 3;
  reserved 9;
  reserved "a";
  reserved "b";
}
enum E {
  X = 0;
  Y = 1;
}
"#;
    assert_eq!(schema.normalized_text(), expected);
}

#[test]
fn a_hidden_name_keeps_its_dot_in_the_former_text() {
    let text = parse(&proto3(
        "package my.google; import 'google/protobuf/empty.proto'; message B {} message string {}
        message A { .google.protobuf.Empty e = 1; .my.google.B outer = 2; B inner = 3; google.string s = 4; message B {} }",
    ))
    .former_text()
    .unwrap();
    for line in [
        " .google.protobuf.Empty e",
        " .my.google.B outer",
        " B inner",
        " .my.google.string s",
    ] {
        assert!(text.contains(line), "{text}");
    }
}

#[test]
fn an_undeclared_option_stays_in_the_text_but_not_in_the_descriptor() {
    let schema = parse(&proto3(
        "message A { int32 a = 1 [(x.y).z = -1.5, (v) = { s: 'é' n: [1, -2] }, newer = YES]; }",
    ));
    let text = schema.stored_text();
    assert!(
        text.contains("(x.y).z = -1.5,\n") && text.contains("newer = YES\n"),
        "{text}"
    );
    assert_eq!(parse(&text).stored_text(), text);
    assert_eq!(
        parse(&schema.serialized().unwrap()).stored_text(),
        proto3("\nmessage A {\n  int32 a = 1;\n}\n")
    );
}

#[test]
fn references_may_be_descriptors_and_may_form_diamonds() {
    let [left, right] =
        ["left", "right"].map(|side| proto3(&format!("package {side}; import public 'shop.proto';")));
    let text = proto3("import 'l.proto'; import 'r.proto'; message A { acme.shop.Line line = 1; }");
    let references = [
        ("shop.proto", SHOP_DESCRIPTOR),
        ("l.proto", &left),
        ("r.proto", &right),
    ];
    let schema = try_parse(&text, &references, Strictness::New).unwrap();
    assert_eq!(
        schema.decode(b"\0\x0a\x03\x0a\x01x").unwrap(),
        r#"{"line":{"sku":"x"}}"#
    );
}

#[test]
fn built_in_files_need_no_reference() {
    let imports: String = builtin::types()
        .files
        .iter()
        .map(|file| format!("import '{}';", file.name))
        .collect();
    parse(&proto3(&format!(
        "{imports} message A {{ confluent.type.Decimal a = 1; google.type.Month b = 2; }}"
    )));
}

/// Clients that do not skip known types register the built-in files, too.
#[test]
fn a_well_known_file_may_be_registered() {
    for file in DescriptorPool::global().files() {
        parse(&STANDARD.encode(file.encode_to_vec()));
    }
}

/// Kafka Connect makes such schemas, and Confluent's registry has stored them.
#[test]
fn what_only_protoc_rejects_is_decoded_and_evolved() {
    for body in [
        "package shop-eu.2026_sales; message M { int32 n = 1; }",
        "message M { int32 n = 1; S s = 2; } enum S { NONE = 0; } enum T { NONE = 0; }",
        "message M { int32 n = 1; S s = 2; } enum S { SMALL = 1; LITTLE = 1; }",
        "message M { int32 n = 1; int32 user_id = 2; int32 userId = 3; }",
        "message M { int32 n = 1; reserved 1; reserved 'n', '_id'; int32 late = 19000; }",
        "import 'checks/rules.proto'; message M { int32 n = 1 [(checks.field).required = true]; }",
        "message M { int32 n = 1; google.protobuf.Timestamp at = 2; }",
    ] {
        let inherited = try_parse(&proto3(body), &[], Strictness::Stored).unwrap();
        let successor = parse(&proto3(
            &body.replace("message M {", "message M { string added = 9;"),
        ));
        assert!(successor.reads(&inherited, Policy::Strict).is_empty(), "{body}");
        for schema in [parse(&inherited.serialized().unwrap()), inherited] {
            assert!(
                schema.decode(b"\0\x08\x07").unwrap().starts_with(r#"{"n":7"#),
                "{body}"
            );
        }
    }
}

#[test]
fn a_stored_schema_may_break_the_rules_for_new_ones() {
    for (body, expected) in [
        ("message M { int32 n = 1; bool b = 1; }", "have the number 1"),
        (
            "message M { int32 n = 1; map<string, Gone> m = 2; }",
            "unknown type",
        ),
        ("message M { int32 n = 1; enum E {} }", "has no value"),
    ] {
        assert_fails(try_parse(&proto3(body), &[], Strictness::New), expected);
        let inherited = try_parse(&proto3(body), &[], Strictness::Stored).unwrap();
        assert_eq!(inherited.decode(b"\0\x08\x07").unwrap(), r#"{"n":7}"#);
    }
}

/// A deserializer loads the descriptor with a library that resolves every import.
#[test]
fn a_descriptor_imports_the_files_that_exist_and_are_used() {
    let schema = parse(&proto3(
        "import 'rules.proto'; message M { google.protobuf.Timestamp at = 1; }",
    ));
    let descriptor = STANDARD.decode(schema.serialized().unwrap()).unwrap();
    let mut pool = DescriptorPool::global();
    pool.decode_file_descriptor_proto(&descriptor[..]).unwrap();
    assert_eq!(
        pool.get_file_by_name("default")
            .unwrap()
            .file_descriptor_proto()
            .dependency,
        ["google/protobuf/timestamp.proto"]
    );
}

/// Confluent prints such a default without quotes, and then cannot read its own text.
#[test]
fn a_default_of_bytes_keeps_its_quotes_if_it_needs_them() {
    for (written, printed) in [("'none'", "none"), ("''", r#""""#), (r"'a \xff'", r#""a \377""#)] {
        let schema = parse(&format!(
            "message M {{ optional bytes b = 1 [default = {written}]; }}"
        ));
        let expected = format!("\nmessage M {{\n  optional bytes b = 1 [default = {printed}];\n}}\n");
        assert_eq!(schema.stored_text(), expected);
        assert_eq!(parse(&schema.serialized().unwrap()).stored_text(), expected);
    }
}
