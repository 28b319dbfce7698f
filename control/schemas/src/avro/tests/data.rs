//! The output of `consume` must show the record, and `produce` must make the same record from it.

use super::{LIST, json, record, schema};

const DECIMAL: &str = "{'type':'bytes','logicalType':'decimal','precision':5,'scale':2}";
const TIMESTAMP: &str = "{'type':'long','logicalType':'timestamp-millis'}";
const DATE: &str = "{'type':'int','logicalType':'date'}";
const TIME: &str = "{'type':'int','logicalType':'time-millis'}";
const LOCAL_TIMESTAMP: &str = "{'type':'long','logicalType':'local-timestamp-millis'}";
const UUID_BYTES: &str = "{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}";
const UUID_TEXT: &str = "{'type':'string','logicalType':'uuid'}";
const DURATION: &str = "{'type':'fixed','name':'D','size':12,'logicalType':'duration'}";
const BIG_DECIMAL: &str = "{'type':'bytes','logicalType':'big-decimal'}";
const EVENTS: &str = "[{'type':'record','name':'a.On','fields':[{'name':'x','type':'int'}]},\
                      {'type':'record','name':'a.Off','fields':[{'name':'y','type':'int'}]}]";

#[test]
fn values_are_decoded_and_encoded_to_the_same_bytes() {
    #[rustfmt::skip]
    let values: &[(&str, &[u8], &str)] = &[
        ("'null'", b"", "null"),
        ("'boolean'", b"\x01", "true"),
        ("'int'", b"\xff\xff\xff\xff\x0f", "-2147483648"),
        ("'long'", b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01", "9223372036854775807"),
        ("'float'", b"\xcd\xcc\xcc\x3d", "0.1"),
        ("'double'", b"\0\0\0\0\0\0\xf0\xff", "'-Infinity'"),
        ("'string'", b"\x06\xc3\xa9\n", r"'é\n'"),
        ("'bytes'", b"\x08a\\\0\x9b", r"'a\\\u0000\u009B'"),
        ("{'type':'enum','name':'E','symbols':['A','B']}", b"\x02", "'B'"),
        ("{'type':'array','items':'null'}", b"\x04\0", "[null,null]"),
        ("{'type':'map','values':'int'}", b"\x04\x02z\x02\x02a\x04\0", "{'z':1,'a':2}"),
        (LIST, b"\x02\0", "{'next':{'next':null}}"),
        // A union names its branch only if the value does not.
        ("['null','string','double']", b"\x02\x06NaN", "'NaN'"),
        ("['null','string','float']", b"\x04\0\0\x80\x7f", "{'float':'Infinity'}"),
        ("['double','string']", b"\x02\x06NaN", "'NaN'"),
        ("['int','long']", b"\x02\x02", "{'long':1}"),
        ("['string',{'type':'map','values':'string'}]", b"\x02\x02\x0cstring\x02x\0", "{'map':{'string':'x'}}"),
        (EVENTS, b"\x02\x02", "{'a.Off':{'y':1}}"),
        // logical types
        (DECIMAL, b"\x04\x30\x39", "123.45"),
        (DECIMAL, b"\x02\x80", "-1.28"),
        (DECIMAL, b"\x04\0\x80", "1.28"),
        (DECIMAL, b"\x02\0", "0.00"),
        (DECIMAL, b"\x06123", "[49,50,51]"),
        ("{'type':'fixed','name':'D','size':3,'logicalType':'decimal','precision':6}", b"\xff\xff\xfe", "-2"),
        ("{'type':'fixed','name':'D','size':1,'logicalType':'decimal','precision':6}", b"x", "'x'"),
        (DATE, b"\x01", "'1969-12-31'"),
        (TIME, b"\xd2\x0f", "'00:00:01.001'"),
        (TIME, b"\x01", "-1"),
        ("{'type':'long','logicalType':'local-timestamp-nanos'}", b"\x02", "'1970-01-01T00:00:00.000000001'"),
        (TIMESTAMP, b"\x01", "'1969-12-31T23:59:59.999Z'"),
        (TIMESTAMP, b"\xfe\xef\xfe\xa1\xfa\x9d\x73", "'9999-12-31T23:59:59.999Z'"),
        (TIMESTAMP, b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "-9223372036854775808"),
        (UUID_BYTES, &[0xab; 16], "'abababab-abab-abab-abab-abababababab'"),
        (UUID_TEXT, b"\x48ABABABAB-abab-abab-abab-abababababab", "'ABABABAB-abab-abab-abab-abababababab'"),
        (UUID_TEXT, b"\x400123456789abcdef0123456789abcdef", "'0123456789abcdef0123456789abcdef'"),
        (BIG_DECIMAL, b"\x0412", "[49,50]"),
        (BIG_DECIMAL, b"\x00", "[]"),
        (BIG_DECIMAL, b"\x06\x02}\x02", r"'\u0002}\u0002'"),
    ];
    for (text, bytes, value) in values {
        assert_eq!(schema(text).decode(bytes), Ok(json(value)), "{text}");
        assert_eq!(
            schema(text).encode(&json(value), None).as_deref(),
            Ok(*bytes),
            "{text}: {value}"
        );
    }
}

#[test]
fn blocks_may_be_many_and_may_state_their_size() {
    let array = schema("{'type':'array','items':'int'}");
    assert_eq!(array.decode(b"\x03\x04\x02\x04\x02\x06\0").unwrap(), "[1,2,3]");
}

#[test]
fn other_spellings_and_missing_fields_are_accepted() {
    let defaults = record(&format!(
        "{{'name':'a','type':['null','int'],'default':7}},{{'name':'b','type':{DECIMAL},'default':'1'}}"
    ));
    for (text, value, decoded) in [
        ("['null','string']", "{'string':'x'}", "'x'"),
        (
            "['null',{'type':'map','values':'int'}]",
            "{'map':1}",
            "{'map':{'map':1}}",
        ),
        ("['int','long']", "4294967296", "{'long':4294967296}"),
        (
            "['float','double','long']",
            "9007199254740993",
            "{'long':9007199254740993}",
        ),
        ("['float','double']", "0.1", "{'double':0.1}"),
        ("['bytes','string']", "'é'", "{'string':'é'}"),
        (EVENTS, "{'y':1}", "{'a.Off':{'y':1}}"),
        (TIMESTAMP, "1000", "'1970-01-01T00:00:01Z'"),
        (TIMESTAMP, "'2024-01-31T12:00:00+02:00'", "'2024-01-31T10:00:00Z'"),
        (DECIMAL, "1.5e1", "15.00"),
        (DATE, "'2024-01-31 00:00'", "'2024-01-31'"),
        (TIME, "'12:30'", "'12:30:00'"),
        (&defaults, "{}", "{'a':7,'b':0.49}"),
    ] {
        let bytes = schema(text).encode(&json(value), None).unwrap();
        assert_eq!(schema(text).decode(&bytes), Ok(json(decoded)), "{text}");
    }
}

#[test]
fn json_that_does_not_fit_is_rejected_with_its_field() {
    let order = record("{'name':'lines','type':['null',{'type':'array','items':'int'}]}");
    for (text, value, reason) in [
        (
            &*order,
            "{'lines':[1,'x']}",
            "field /lines/1: expected int, found \"x\"",
        ),
        (
            &order,
            "{'lines':{'array':[1.5]}}",
            "field /lines/0: expected int, found 1.5",
        ),
        (&order, "{}", "field /lines: the field is missing"),
        (
            &order,
            "{'line':null}",
            "field /line: the schema has no such field",
        ),
        (&order, "{", "invalid JSON"),
        (
            EVENTS,
            "{'z':1}",
            "an object fits no branch of the union [a.On, a.Off]",
        ),
        ("'int'", "2147483648", "expected int"),
        ("'float'", "1e39", "expected float"),
        ("'bytes'", "'€'", "U+00FF"),
        (
            "{'type':'fixed','name':'F','size':2}",
            "'x'",
            "expected 2 bytes, found 1",
        ),
        (
            "{'type':'enum','name':'E','symbols':['A']}",
            "'B'",
            "not a symbol",
        ),
        (DECIMAL, "1.234", "2 after the point"),
        (DECIMAL, "1e999999999", "at most 5 digits"),
        (DECIMAL, "'1.23'", "without quotes"),
        (
            TIMESTAMP,
            "'2024-01-31T12:00:00.0001Z'",
            "like \"2024-01-31T12:34:56.123Z\"",
        ),
        (TIMESTAMP, "'2024-01-31T12:00:00'", "like"),
    ] {
        let error = schema(text).encode(&json(value), None).unwrap_err().0;
        assert!(error.contains(reason), "{value}: {error}");
    }
}

/// Breaks in production: "N/A" in a file of payments is stored as the amount 51239.05.
#[test]
fn a_logical_type_takes_no_value_that_it_would_change() {
    let fixed_decimal = "{'type':'fixed','name':'D','size':3,'logicalType':'decimal','precision':6}";
    #[rustfmt::skip]
    let rejected: &[(&str, &[&str])] = &[
        (DECIMAL, &["'N/A'", "'12,50'", "'12.50 '", "'BOI='", "''", "[12,50]"]),
        (fixed_decimal, &["'N/A'"]),
        (BIG_DECIMAL, &["'12.5'", "''", "12.5"]),
        (DURATION, &["'P1Y2M3DT4H5M'"]),
        (UUID_BYTES, &["'0123456789abcdef'"]),
        (DATE, &["'2024-01-31T00:00:00+02:00'", "'2024-01-31T12:00'"]),
        (TIME, &["'1200'", "'12:00:00-05:00'", "'2024-01-31T12:00:00'"]),
        (LOCAL_TIMESTAMP, &["'2024-01-31T12:00+02:00'", "'2024-01-31T12:00Z'", "'2024-01-31T12:00[Europe/Oslo]'"]),
    ];
    for (text, values) in rejected {
        for value in *values {
            let error = schema(text).encode(&json(value), None).unwrap_err().0;
            assert!(error.contains("expected"), "{text}: {value}: {error}");
        }
    }
}

#[test]
fn bytes_that_do_not_fit_are_rejected_with_their_field() {
    for (text, bytes, reason) in [
        (LIST, &b"\x02\x04"[..], "field /next/next: invalid branch index 2"),
        (LIST, b"\x02", "ends early"),
        (LIST, b"\0\0", "ends after 1 of 2 bytes"),
        ("'boolean'", b"\x02", "invalid boolean"),
        ("'int'", b"\x80\x80\x80\x80\x10", "out of range"),
        ("'long'", &[0xff; 11], "longer than 64 bits"),
        ("'string'", b"\x01", "invalid length -1"),
    ] {
        let error = schema(text).decode(bytes).unwrap_err().0;
        assert!(error.contains(reason), "{text}: {error}");
    }
}

#[test]
fn wrapped_values_inside_and_beside_each_other_keep_their_places() {
    let schema = schema(&record(
        "{'name':'a','type':['int','long']},{'name':'b','type':['null','R',{'type':'map','values':'int'}]},\
         {'name':'c','type':['int','long']}",
    ));
    let text = json(
        &("{'a':{'int':1},'b':{'R':".repeat(100)
            + "{'a':{'long':2},'b':null,'c':{'int':3}}"
            + &"},'c':{'long':4}}".repeat(100)),
    );
    assert_eq!(schema.decode(&schema.encode(&text, None).unwrap()), Ok(text));
}

#[test]
fn the_names_of_branches_count_towards_the_length_of_the_json() {
    let name = "n".repeat(500);
    let schema = schema(&format!(
        "{{'type':'array','items':['string',{{'type':'fixed','name':'{name}','size':0}}]}}"
    ));
    let eight_thousand = [&b"\x80\x7d"[..], &[2; 8_000], b"\0"].concat();
    assert!(
        schema
            .decode(&eight_thousand)
            .unwrap_err()
            .0
            .contains("longer than")
    );
}
