//! A schema whose text depends on its form gets two ids, and a serializer does not find what was registered.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::DescriptorPool;

use super::{LEGACY, LEGACY_DESCRIPTOR, SHOP, SHOP_DESCRIPTOR, assert_fails, parse, proto3, try_parse};
use crate::Strictness;
use crate::protobuf::builtin;

#[test]
fn text_and_descriptor_print_alike() {
    for (text, descriptor) in [(SHOP, SHOP_DESCRIPTOR), (LEGACY, LEGACY_DESCRIPTOR)] {
        let schema = parse(text);
        assert_eq!(schema.stored_text(), text);
        for other in [parse(descriptor), parse(&schema.serialized().unwrap())] {
            assert_eq!(other.stored_text(), text);
            assert_eq!(other.serialized(), schema.serialized());
        }
        assert_eq!(
            parse(&schema.normalized_text()).normalized_text(),
            schema.normalized_text()
        );
    }
}

#[test]
fn comments_and_spelling_do_not_count() {
    let written = "\u{feff}// first\nsyntax='proto3';enum E{Z=0x0;} /* see a/*.proto */ package p;
        option go_package='a//' 'b'; message A{.p.E e=1[json_name='e'];p.A.B b=2;message B{reserved 1,2;oneof o{A a=3;}}}";
    let expected = "package p;\n\noption go_package = \"a//b\";\n\nmessage A {\n  E e = 1;\n  B b = 2;\n\n  message B {\n    \
        reserved 1;\n    reserved 2;\n  \n    oneof o {\n      A a = 3;\n    }\n  }\n}\nenum E {\n  Z = 0;\n}\n";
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
fn a_hidden_name_keeps_its_dot() {
    let text = parse(&proto3(
        "package my.google; import 'google/protobuf/empty.proto'; message B {} message string {}
        message A { .google.protobuf.Empty e = 1; .my.google.B outer = 2; B inner = 3; google.string s = 4; message B {} }",
    ))
    .stored_text();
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
    let imports: String = builtin::names()
        .iter()
        .map(|name| format!("import '{name}';"))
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

#[test]
fn what_only_protox_rejects_is_accepted() {
    let text = parse("message A { reserved '_id', 'R' 'x'; extensions 3, 5 [verification = UNVERIFIED]; }");
    for line in [
        "reserved \"_id\";",
        "reserved \"Rx\";",
        "extensions 5 [verification = UNVERIFIED];",
    ] {
        assert!(text.stored_text().contains(line), "{line}");
    }
}

#[test]
fn a_stored_schema_may_break_rules_that_confluent_does_not_check() {
    for (body, expected) in [
        ("import 'gogo.proto'; message A {}", "is not built in"),
        (
            "message A { google.protobuf.Timestamp t = 1; }",
            "A.t: unknown type",
        ),
        (
            "message A { reserved 1; int32 a = 1; }",
            "A.a uses the reserved number 1",
        ),
        (
            "message A { reserved 'a'; int32 a = 1; }",
            "A.a uses a reserved name",
        ),
        ("enum E { A = 0; B = 0; }", "already been used"),
    ] {
        assert_fails(try_parse(&proto3(body), &[], Strictness::New), expected);
        try_parse(&proto3(body), &[], Strictness::Stored).unwrap();
    }
}
