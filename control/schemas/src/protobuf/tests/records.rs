//! A wrong conversion shows users other data than their records hold, or writes records that nobody can read.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{LEGACY, SHOP, assert_fails, field, parse, proto3, try_parse};
use crate::Strictness;
use crate::value::Value;

/// Each line has a schema, a message, and the bytes and the JSON that Python's protobuf package made of it.
#[test]
fn records_agree_with_python() {
    let (shop, legacy) = (parse(SHOP), parse(LEGACY));
    let sorted = |json: &str| Value::parse(json).unwrap().canonical();
    for line in include_str!("records.txt").lines() {
        let [schema, message, bytes, json] = line.splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let schema = if schema == "shop" { &shop } else { &legacy };
        let bytes = STANDARD.decode(bytes).unwrap();
        assert_eq!(sorted(&schema.decode(&bytes).unwrap()), sorted(json));
        assert_eq!(schema.encode(json, Some(message)).unwrap(), bytes, "{json}");
    }
}

#[test]
fn json_may_use_the_names_of_the_schema_and_plain_numbers() {
    let shop = parse(SHOP);
    let loose = r#"{"order_id":"a","priority":"1e1","points":9007199254740993,"state":1,"ttl":null,"created":"2024-01-01T01:00:00+01:00"}"#;
    let exact = r#"{"orderId":"a","rank":10,"points":"9007199254740993","state":"PAID","created":"2024-01-01T00:00:00Z"}"#;
    assert_eq!(
        shop.encode(loose, None).unwrap(),
        shop.encode(exact, Some("Order")).unwrap()
    );
}

#[test]
fn json_that_does_not_fit_is_rejected_with_its_place() {
    let shop = parse(SHOP);
    for (json, expected) in [
        (
            r#"{"lines":[{},{"sku":5}]}"#,
            "Order.lines[1].sku: expected string, found 5",
        ),
        (
            r#"{"bySku":{"k":{"x":1}}}"#,
            r#"Order.bySku["k"]: acme.shop.Line has no field "x""#,
        ),
        (r#"{"rank":2147483648}"#, "Order.rank: expected int32"),
        (r#"{"rank":1.5}"#, "Order.rank: expected int32"),
        (r#"{"rank":1,"priority":2}"#, "occurs twice"),
        (r#"{"state":"GONE"}"#, "expected acme.shop.State"),
        (r#"{"card":"","cash":{}}"#, "both in the oneof payment"),
        (
            r#"{"created":"yesterday"}"#,
            "Order.created: expected google.protobuf.Timestamp",
        ),
        (
            r#"{"created":"2024-01-31T12:00:00"}"#,
            "expected google.protobuf.Timestamp",
        ),
        (r#"{"detail":{"@type":"x/y.Z"}}"#, "has no type"),
        ("[]", "expected acme.shop.Order"),
        ("{", "invalid JSON"),
    ] {
        assert_fails(shop.encode(json, None), expected);
    }
    assert_fails(shop.encode("{}", Some("google.type.Money")), "has no message");
    assert_fails(
        parse(LEGACY).encode("{}", None),
        "the required field id is missing",
    );
}

#[test]
fn repeated_occurrences_merge_and_unknown_fields_are_skipped() {
    let schema = parse(&proto3(
        "message A { A a = 1; int32 x = 2; repeated int32 r = 3; oneof o { bool p = 4; bool q = 5; } }",
    ));
    let payload =
        b"\0\x0a\x02\x10\x07\x0a\x02\x18\x01\x18\x01\x1a\x02\x02\x03\x28\x01\x20\x01\x78\x09\x10\x01\x10\x02";
    assert_eq!(
        schema.decode(payload).unwrap(),
        r#"{"a":{"x":7,"r":[1]},"x":2,"r":[1,2,3],"p":true}"#
    );
}

#[test]
fn values_without_a_json_form_show_their_fields() {
    let shop = parse(SHOP);
    let json =
        r#"{"created":{"seconds":"999999999999999","nanos":0},"detail":{"typeUrl":"x/y.Z","value":"AQ=="}}"#;
    let decoded = shop.decode(&shop.encode(json, None).unwrap()).unwrap();
    assert!(decoded.ends_with(&json[1..]), "{decoded}");
}

/// A producer counts the entry of a map if its descriptor has the entry before the message.
#[test]
fn a_nested_message_keeps_its_position_beside_a_map() {
    let inner = "message Inner { bool ok = 1; }";
    let text = parse(&proto3(&format!(
        "message A {{ map<string, bool> m = 1; {inner} }}"
    )));
    assert_eq!(text.encode("{}", Some("A.Inner")).unwrap(), [4, 0, 0]);

    let entry = "message MEntry { option map_entry = true; string key = 1; bool value = 2; }";
    let declared = parse(&proto3(&format!(
        "message A {{ repeated MEntry m = 1; {entry} {inner} }}"
    )));
    for schema in [
        parse(&declared.stored_text()),
        parse(&declared.serialized().unwrap()),
    ] {
        assert_eq!(schema.decode(&[4, 0, 2, 8, 1]).unwrap(), r#"{"ok":true}"#);
        assert_eq!(
            schema.decode(b"\0\x0a\x03\x0a\x01k").unwrap(),
            r#"{"m":{"k":false}}"#
        );
        assert_eq!(schema.normalized_text(), text.normalized_text());
    }
}

/// A descriptor counts the message of a group, so its text must give that message a position.
#[test]
fn a_nested_message_keeps_its_position_after_a_group() {
    let nested = |name: &[u8], member: &[u8]| field(3, &[field(1, name), declared(member, 5, b"")].concat());
    let events = [
        field(1, b"Events"),
        declared(b"head", 10, &field(6, b".Events.Head")),
        nested(b"Head", b"n"),
        nested(b"Paid", b"paid"),
        nested(b"Refunded", b"refunded"),
    ];
    let schema = parse(&parse(&STANDARD.encode(field(4, &events.concat()))).stored_text());
    assert_eq!(schema.decode(&[4, 0, 2, 8, 5]).unwrap(), r#"{"paid":5}"#);
    assert_eq!(
        schema.decode(b"\0\x0b\x08\x01\x0c").unwrap(),
        r#"{"head":{"n":1}}"#
    );
}

#[test]
fn the_features_of_an_edition_decide_how_fields_are_encoded() {
    let features = |settings: &[u8]| field(8, &field(21, settings));
    let message = |name: &[u8], member: Vec<u8>| field(4, &[field(1, name), member].concat());
    let file = [
        message(b"Explicit", declared(b"n", 5, b"")),
        message(b"Implicit", declared(b"n", 5, &features(b"\x08\x02"))),
        message(
            b"Delimited",
            declared(
                b"e",
                11,
                &[field(6, b".Explicit"), features(b"\x28\x02")].concat(),
            ),
        ),
        field(12, b"editions"),
    ];
    let schema = parse(&parse(&STANDARD.encode(file.concat())).stored_text());
    assert_eq!(schema.decode(&[0]).unwrap(), "{}");
    assert_eq!(schema.decode(&[2, 2]).unwrap(), r#"{"n":0}"#);
    assert_eq!(
        schema.encode(r#"{"e":{"n":0}}"#, Some("Delimited")).unwrap(),
        b"\x02\x04\x0b\x08\0\x0c"
    );
}

/// The optional field 1 in the descriptor of a message. `kind` is the number of its type.
fn declared(name: &[u8], kind: u8, more: &[u8]) -> Vec<u8> {
    field(
        2,
        &[&field(1, name)[..], &[0x18, 1, 0x20, 1, 0x28, kind][..], more].concat(),
    )
}

#[test]
fn a_schema_of_one_public_import_stands_for_it() {
    let base = proto3("package base; message A { int32 x = 1; }");
    let schema = try_parse(
        &proto3("import public 'a.proto';"),
        &[("a.proto", &base)],
        Strictness::New,
    )
    .unwrap();
    assert_eq!(
        schema
            .decode(&schema.encode(r#"{"x":1}"#, Some("A")).unwrap())
            .unwrap(),
        r#"{"x":1}"#
    );
}
