//! A wrong verdict blocks a change that Confluent allows, or lets through one that breaks consumers.

use super::{parse, proto3, try_parse};
use crate::{Policy, Schema, Strictness};

/// The old schema, the new one, whether the new reads the old, and whether the old reads the new.
type Pair = (&'static str, &'static str, bool, bool);

/// Bodies of the message `M`.
const PROTO3: &[Pair] = &[
    ("int32 a = 1;", "int32 a = 1;", true, true),
    ("int32 a = 1;", "int32 a = 1; int32 b = 2;", true, true),
    ("int32 a = 1;", "int32 renamed = 1;", true, true),
    ("int32 a = 1;", "string a = 2;", true, true),
    ("int32 a = 1;", "reserved 1;", true, true),
    ("int32 a = 1;", "int32 a = 1 [deprecated = true];", true, true),
    ("int32 a = 1;", "int64 a = 1;", true, true),
    ("int32 a = 1;", "uint64 a = 1;", true, true),
    ("uint32 a = 1;", "bool a = 1;", true, true),
    ("int32 a = 1;", "E a = 1;", true, true),
    ("sint32 a = 1;", "sint64 a = 1;", true, true),
    ("fixed32 a = 1;", "sfixed32 a = 1;", true, true),
    ("fixed64 a = 1;", "sfixed64 a = 1;", true, true),
    ("string a = 1;", "bytes a = 1;", true, true),
    ("X a = 1;", ".X a = 1;", true, true),
    ("int32 a = 1;", "sint32 a = 1;", false, false),
    ("int32 a = 1;", "fixed32 a = 1;", false, false),
    ("fixed32 a = 1;", "fixed64 a = 1;", false, false),
    ("float a = 1;", "double a = 1;", false, false),
    ("float a = 1;", "fixed32 a = 1;", false, false),
    ("int64 a = 1;", "string a = 1;", false, false),
    ("E a = 1;", "string a = 1;", false, false),
    ("X a = 1;", "bytes a = 1;", false, false),
    ("X a = 1;", "Y a = 1;", false, false),
    ("X a = 1;", "E a = 1;", false, false),
    ("int32 a = 1;", "optional int32 a = 1;", true, true),
    ("int32 a = 1;", "repeated int32 a = 1;", true, true),
    ("optional int32 a = 1;", "repeated int32 a = 1;", false, false),
    ("optional E a = 1;", "repeated E a = 1;", false, false),
    ("optional string a = 1;", "repeated string a = 1;", true, true),
    ("optional X a = 1;", "repeated X a = 1;", true, true),
    (
        "map<int32, string> a = 1;",
        "map<int64, bytes> a = 1;",
        true,
        true,
    ),
    ("map<string, X> a = 1;", "map<int32, X> a = 1;", false, false),
    ("map<string, X> a = 1;", "map<string, Y> a = 1;", false, false),
    ("map<string, X> a = 1;", "repeated X a = 1;", false, false),
    ("", "map<string, X> m = 1;", true, true),
    ("map<string, X> m = 1;", "map<string, X> renamed = 1;", true, true),
    ("", "message N {}", true, false),
    (
        "message N {} message O {}",
        "message O {} message N {}",
        true,
        true,
    ),
    ("message N {}", "message O {}", false, false),
    (
        "message N { int32 a = 1; }",
        "message N { string a = 1; }",
        false,
        false,
    ),
    ("", "enum G { Q = 0; }", true, true),
    ("enum G { Q = 0; R = 1; }", "enum G { S = 0; }", true, true),
    ("M next = 1;", "M next = 1; int32 b = 2;", true, true),
    ("", "oneof o { int32 a = 1; int32 b = 2; }", true, true),
    (
        "oneof o { int32 a = 1; }",
        "oneof o { int32 a = 1; int32 b = 2; }",
        true,
        false,
    ),
    ("int32 a = 1;", "oneof o { int32 a = 1; }", true, true),
    (
        "int32 a = 1;",
        "oneof o { int32 a = 1; int32 b = 2; }",
        true,
        true,
    ),
    (
        "int32 a = 1; int32 b = 2;",
        "oneof o { int32 a = 1; int32 b = 2; }",
        false,
        true,
    ),
    (
        "oneof o { int32 a = 1; } int32 b = 2;",
        "oneof o { int32 a = 1; int32 b = 2; }",
        false,
        false,
    ),
    (
        "oneof o { int32 a = 1; int32 b = 2; }",
        "oneof renamed { int32 a = 1; int32 b = 2; }",
        true,
        true,
    ),
    (
        "oneof o { int32 a = 1; } oneof p { int32 b = 2; }",
        "oneof o { int32 a = 1; int32 b = 2; }",
        true,
        false,
    ),
    (
        "oneof o { int32 a = 1; int32 b = 2; }",
        "int32 a = 1;",
        true,
        true,
    ),
    (
        "oneof o { int32 a = 1; }",
        "int32 a = 1; oneof o { int32 b = 2; }",
        false,
        false,
    ),
    (
        "oneof o { int32 a = 1; }",
        "oneof o { int32 b = 2; }",
        false,
        false,
    ),
    (
        "oneof o { int32 a = 1; }",
        "oneof o { string a = 1; }",
        false,
        false,
    ),
    ("optional int32 a = 1; int32 b = 2;", "int32 b = 2;", true, true),
];

const PROTO2: &[Pair] = &[
    ("", "optional int32 a = 1;", true, true),
    ("", "required int32 a = 1;", false, false),
    ("optional int32 a = 1;", "required int32 a = 1;", false, false),
    ("optional string a = 1;", "required string a = 1;", true, true),
    ("optional double a = 1;", "repeated double a = 1;", false, false),
    (
        "optional int32 a = 1 [default = 1];",
        "optional int32 a = 1 [default = 2];",
        true,
        true,
    ),
    ("optional int32 a = 1;", "oneof o { int32 a = 1; }", true, true),
    ("required int32 a = 1;", "oneof o { int32 a = 1; }", true, false),
    ("", "extensions 5 to 9;", true, true),
];

const FILES: &[Pair] = &[
    ("package a;", "package b;", false, false),
    ("message A {}", "package a; message A {}", false, false),
    ("message A {}", "message B {} message A {}", true, false),
    (
        "message A {}",
        "message A {} service S { rpc R (A) returns (A); }",
        true,
        true,
    ),
    (
        "message A { required int32 a = 1; }",
        "syntax = 'proto3'; message A { int32 a = 1; }",
        true,
        true,
    ),
];

fn reasons(reader: &Schema, writer: &Schema) -> Vec<String> {
    reader
        .reads(writer, Policy::Strict)
        .iter()
        .map(ToString::to_string)
        .collect()
}

fn check(pairs: &[Pair], file: fn(&str) -> String) {
    for &(old, new, backward, forward) in pairs {
        let schemas = [parse(&file(old)), parse(&file(new))];
        let found = [
            reasons(&schemas[1], &schemas[0]),
            reasons(&schemas[0], &schemas[1]),
        ];
        assert_eq!(
            found.each_ref().map(Vec::is_empty),
            [backward, forward],
            "{old} -> {new}: {found:?}"
        );
    }
}

#[test]
fn verdicts_in_both_directions() {
    check(PROTO3, |body| {
        proto3(&format!(
            "message M {{ {body} }} message X {{}} message Y {{}} enum E {{ Z = 0; }}"
        ))
    });
    check(PROTO2, |body| format!("message M {{ {body} }}"));
    check(FILES, str::to_owned);
}

#[test]
fn a_reason_names_the_field_inside_a_reference() {
    let text = proto3("package p; import 'money.proto'; message Order { q.Money total = 1; }");
    let [old, new] = ["int64", "double"].map(|units| {
        let money = proto3(&format!(
            "package q; message Money {{ {units} units = 2; Money rest = 3; }}"
        ));
        try_parse(&text, &[("money.proto", &money)], Strictness::New).unwrap()
    });
    let expected = "q.Money.units: the field units (number 2) has the type double in the reader, but int64 in the writer";
    assert_eq!(reasons(&new, &old), [expected]);
}

#[test]
fn a_long_chain_of_messages_needs_no_stack() {
    let chain: String = (0..3_000)
        .map(|index| format!("message M{index} {{ M{} next = 1; }}", index + 1))
        .collect();
    let schema = parse(&proto3(&format!("{chain} message M3000 {{}}")));
    assert!(reasons(&schema, &schema).is_empty());
}

#[test]
fn a_message_with_20_000_fields_reads_itself() {
    let fields: String = (20_000..40_000)
        .map(|number| format!("int32 f{number} = {number};"))
        .collect();
    let schema = parse(&proto3(&format!("message M {{ {fields} }}")));
    assert!(reasons(&schema, &schema).is_empty());
}
