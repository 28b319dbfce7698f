//! Input that overflows the stack or the memory would end the broker.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{LEGACY, LEGACY_DESCRIPTOR, SHOP, assert_fails, field, parse, proto3, try_parse};
use crate::Strictness;
use crate::protobuf::limits::Budget;
use crate::protobuf::record::Datum;
use crate::protobuf::{print, text};

#[track_caller]
fn assert_rejected(text: &str, expected: &str) {
    assert_fails(try_parse(text, &[], Strictness::New), expected);
}

fn nest(depth: usize, wrap: impl Fn(&[u8]) -> Vec<u8>) -> Vec<u8> {
    (0..depth).fold(Vec::new(), |inner, _| wrap(&inner))
}

#[test]
fn mistakes_are_named() {
    for (body, expected) in [
        ("message A {\n  int32 a = ; }", "line 3, column 13"),
        ("message A { B b = 1; }", "A.b: unknown type \"B\""),
        (
            "message A { int32 a = 1; bool b = 1; }",
            "a and b have the number 1",
        ),
        ("message A { int32 a = 1; bool a = 2; }", "defined twice"),
        ("message A {} enum A { X = 0; }", "A is defined twice"),
        (
            "message A { option map_entry = true; }",
            "needs exactly the fields",
        ),
        ("message A { int32 a = 0; }", "A.a: the number 0 is not between"),
        ("message A { map<string, B> m = 1; }", "A.m: unknown type"),
        ("message A { map<float, A> m = 1; }", "the key of a map"),
        ("enum E {}", "the enum E has no value"),
        (
            "import 'money.proto'; message A { Money m = 1; }",
            "A.m: unknown type",
        ),
        ("/* open", "the comment has no end"),
        ("import 'open", "the string has no end"),
    ] {
        assert_rejected(&proto3(body), expected);
    }
    assert_rejected(
        "enum E { X = 0; } message A { optional E e = 1 [default = Y]; }",
        "the default of e",
    );
    assert_rejected(" ", "empty");
    assert_rejected("nonsense", "not a .proto text");
    assert_rejected("// new\nedition = \"2023\";", "editions are not supported");
    assert_rejected(&STANDARD.encode(field(12, b"proto4")), "unknown syntax");
    assert_rejected(
        &STANDARD.encode(field(4, &field(1, b"A {} message B"))),
        "invalid name",
    );
}

#[test]
fn large_schemas_are_rejected() {
    assert_rejected(&"message A {}".repeat(900_000), "the limit is");
    assert_rejected(&"A".repeat(10 << 20), "the limit is");
    assert_rejected(
        &STANDARD.encode(field(4, &field(1, b"A")).repeat(400_000)),
        "too large",
    );
    assert_rejected(&format!("package a{};", " . a".repeat(10_000)), "longer than 512");
    let (ranges, options) = ("1, ".repeat(10_000), "(a) = 1, ".repeat(10_000));
    assert_rejected(
        &format!("message A {{ extensions {ranges} 2 [{options} (a) = 1]; }}"),
        "too large",
    );
}

/// Breaks in production: a package of a megabyte is copied for each of its types, which stalls the registry for seconds.
#[test]
fn printing_stops_at_the_first_long_name() {
    for declaration in ["message A {}", "enum E { X = 0; }"] {
        let source = format!("package {}; {declaration}", "a".repeat(511));
        let file = text::parse(&source, &mut Budget::for_schema(Strictness::New)).unwrap();
        assert_fails(print::stored(&file), "longer than 512");
    }
}

/// Breaks in production: a list of large numbers takes more memory than the broker has planned for a schema.
#[test]
fn normalized_numbers_count_towards_the_limit() {
    let list = |number: &str| format!("option (a) = [{}];", [number].repeat(70_000).join(","));
    parse(&list("10308"));
    assert_rejected(&list("1e308"), "too large");
}

/// The limit on memory must lie above the largest text that `_schemas` can hold.
#[test]
fn a_schema_of_one_megabyte_is_accepted() {
    let fields: String = (1..=25)
        .map(|number| format!("int32 f_{number} = {number};"))
        .collect();
    let messages: String = (0..2_400)
        .map(|index| format!("message M{index} {{ {fields} }}"))
        .collect();
    assert!(parse(&proto3(&messages)).stored_text().len() > 1 << 20);
}

#[test]
fn references_count_towards_the_limit() {
    let large = "message A {}".repeat(30_000);
    let references = ["a", "b", "c", "d"].map(|name| (name, large.as_str()));
    try_parse("message B {}", &references[..1], Strictness::New).unwrap();
    assert_fails(
        try_parse("message B {}", &references, Strictness::Stored),
        "too large",
    );
}

#[test]
fn long_tokens_need_no_stack() {
    let (long, blank) = ("x\\n".repeat(20_000) + &"é".repeat(50_000), " ".repeat(100_000));
    let options =
        format!("option go_package = '{long}'; option (confluent.file_meta) = {{ doc: '{long}' }};");
    let schema = parse(&format!(
        "/*{long}*/{blank}import 'confluent/meta.proto'; {options}"
    ));
    assert_eq!(schema.stored_text().matches(&long).count(), 2);
}

#[test]
fn deep_schemas_are_rejected() {
    let nested = |depth| "message A {".repeat(depth) + &"}".repeat(depth);
    parse(&parse(&nested(31)).serialized().unwrap());
    assert_rejected(&nested(32), "nested");
    assert_rejected(&nested(10_000), "nested deeper");
    assert_rejected(
        &STANDARD.encode(field(
            4,
            &nest(10_000, |inner| [field(1, b"A"), field(3, inner)].concat()),
        )),
        "nested deeper",
    );
}

#[test]
fn deep_options_are_rejected() {
    let declaration = "import 'google/protobuf/descriptor.proto'; message R { optional R r = 1; }
        extend google.protobuf.FileOptions { optional R r = 5000; }";
    let aggregate = |depth| {
        format!(
            "{declaration} option (r) = {{{}{}}};",
            "r <".repeat(depth),
            ">".repeat(depth)
        )
    };
    parse(&aggregate(60));
    assert_rejected(&aggregate(10_000), "nested deeper");
    assert_rejected(
        &format!("{declaration} option (r){} = {{}};", ".r".repeat(200)),
        "nested deeper",
    );

    let file = STANDARD.decode(parse(declaration).serialized().unwrap()).unwrap();
    let with_options = |options: Vec<u8>| STANDARD.encode([file.clone(), field(8, &options)].concat());
    // The text of a descriptor has neither custom nor uninterpreted options, however deep they are.
    let plain = parse(&STANDARD.encode(&file)).stored_text();
    let custom = parse(&with_options(field(5000, &nest(10_000, |inner| field(1, inner)))));
    assert_eq!(
        (custom.stored_text(), custom.former_text()),
        (plain.clone(), None)
    );
    let name = field(2, b"\x0a\x01r\x10\x01");
    let uninterpreted = [name, field(8, "r {".repeat(10_000).as_bytes())].concat();
    assert_eq!(
        parse(&with_options(field(999, &uninterpreted))).stored_text(),
        plain
    );
}

#[test]
fn imports_end() {
    let circle = [("a", "import 'b';"), ("b", "import 'a';")];
    let names: Vec<_> = (0..10_000)
        .map(|index| (index.to_string(), format!("import '{}';", index + 1)))
        .collect();
    let chain: Vec<_> = names
        .iter()
        .map(|(name, text)| (name.as_str(), text.as_str()))
        .collect();
    for strictness in [Strictness::New, Strictness::Stored] {
        try_parse("import 'a';", &circle, strictness).unwrap();
        try_parse("import '0';", &chain, strictness).unwrap();
    }
}

#[test]
fn an_import_never_opens_a_file() {
    let existing = concat!(env!("CARGO_MANIFEST_DIR"), "/src/protobuf/tests/shop.proto");
    for path in [
        existing,
        "src/protobuf/tests/shop.proto",
        &format!("file://{existing}"),
    ] {
        let user = format!("import '{path}'; message A {{ optional acme.shop.Line line = 1; }}");
        for strictness in [Strictness::New, Strictness::Stored] {
            assert_fails(try_parse(&user, &[], strictness), "unknown type");
        }
    }
}

#[test]
fn bad_records_are_rejected() {
    let schema = parse(&proto3(
        "import 'google/protobuf/any.proto'; message A { A a = 1; google.protobuf.Any any = 2; }",
    ));
    let decode = |message: &[u8]| schema.decode(&[&[0], message].concat());
    decode(&nest(99, |inner| field(1, inner))).unwrap();
    assert_fails(decode(&nest(10_000, |inner| field(1, inner))), "nested deeper");
    assert_fails(
        decode(&nest(3_000, |inner| {
            field(2, &[field(1, b"/A"), field(2, inner)].concat())
        })),
        "nested deeper",
    );
    assert_fails(decode(&[0x1b; 10_000]), "truncated");
    assert_fails(decode(b"\x0a\xff\xff\xff\xff\x0f"), "ends inside a field");
    assert_fails(
        decode(b"\x0a\x02\x08\x01"),
        "A.a: field a: the wire type does not fit",
    );
    for path in [
        &b""[..],
        b"\x01",
        b"\x02\x02",
        b"\x02\x01",
        b"\xfe\xff\xff\xff\x0f\0\0",
    ] {
        assert_fails(schema.decode(path), "invalid message path");
    }
    let json = |depth| r#"{"a":"#.repeat(depth) + "{}" + &"}".repeat(depth);
    schema.encode(&json(99), None).unwrap();
    assert_fails(schema.encode(&json(200), None), "nested deeper");
    assert_fails(schema.encode(&json(10_000), None), "invalid JSON");
}

#[test]
fn a_small_record_cannot_fill_the_memory() {
    let name = "n".repeat(500);
    let schema = parse(&proto3(&format!(
        "message A {{ repeated A a = 1; repeated E e = 2; }} enum E {{ {name} = 0; }}"
    )));
    assert_fails(
        schema.decode(&[vec![0], field(2, &vec![0; 200_000])].concat()),
        "too large",
    );
}

#[test]
fn the_values_of_a_record_cost_their_memory() {
    let schema = parse(&proto3("message A { repeated bool a = 1; }"));
    // As JSON they would take 10 MB, but in memory more than the budget of 64 MiB.
    let values = field(1, &vec![1; (64 << 20) / size_of::<Datum<'_>>() + 1]);
    assert_fails(schema.decode(&[vec![0], values].concat()), "too large");
}

#[test]
fn damaged_input_never_panics() {
    let descriptor = STANDARD.decode(LEGACY_DESCRIPTOR.trim()).unwrap();
    let shop = parse(SHOP);
    let record = include_str!("records.txt")
        .lines()
        .nth(1)
        .unwrap()
        .split(' ')
        .nth(2)
        .unwrap();
    let record = STANDARD.decode(record).unwrap();
    let damaged =
        |bytes: &[u8], at: usize| [&bytes[..at], &[bytes[at] ^ (1 << (at % 8))], &bytes[at + 1..]].concat();
    let descriptors = (0..descriptor.len()).map(|at| STANDARD.encode(damaged(&descriptor, at)));
    let texts =
        (0..LEGACY.len()).map(|at| String::from_utf8_lossy(&damaged(LEGACY.as_bytes(), at)).into_owned());
    for source in descriptors.chain(texts) {
        if let Ok(schema) = try_parse(&source, &[], Strictness::Stored) {
            _ = (schema.serialized(), schema.former_text());
        }
    }
    for at in 0..record.len() {
        _ = (shop.decode(&damaged(&record, at)), shop.decode(&record[..at]));
    }
}
