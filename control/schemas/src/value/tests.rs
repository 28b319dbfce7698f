use super::*;

fn compact(text: &str) -> String {
    Value::parse(text).unwrap().to_string()
}

fn decimal(text: &str) -> Decimal {
    Value::parse(text).unwrap().as_number().unwrap().to_decimal()
}

#[test]
fn members_keep_their_order_and_numbers_their_digits() {
    let text =
        "\u{feff} { \"b\" : [1.50, -0, 1E+2, 123456789012345678901234567890],\r\n\t\"a\": {}, \"c\": null }";
    assert_eq!(
        compact(text),
        r#"{"b":[1.50,-0,1E+2,123456789012345678901234567890],"a":{},"c":null}"#
    );
}

#[test]
fn a_repeated_name_keeps_its_first_position_and_last_value() {
    let value = Value::parse(r#"{"b":1,"a":2,"b":3,"c":4,"b":5,"a":6}"#).unwrap();
    assert_eq!(value.to_string(), r#"{"b":5,"a":6,"c":4}"#);
    assert_eq!(value.get("c").unwrap().to_string(), "4");
}

#[test]
fn escapes_are_printed_in_one_spelling() {
    assert_eq!(
        compact(r#""\u00e9\/\ud83d\ude00\u001f\u000a\"\\""#),
        r#""é/😀\u001F\n\"\\""#
    );
    assert_eq!(compact(r#""\ud83d\u0041\ude00""#), "\"\u{fffd}A\u{fffd}\"");
}

#[test]
fn invalid_texts_are_rejected_with_their_position() {
    let texts = [
        "",
        "[1,]",
        "[,1]",
        "{,}",
        "{\"a\":1,}",
        "{a:1}",
        "{\"a\" 1}",
        "01",
        "1.",
        "-",
        "1e",
        "+1",
        "tru",
        "1 2",
        "\"\n\"",
        "\"\\é\"",
        "\"\\u12é\"",
        "\"open",
        "NaN",
        "é",
    ];
    for text in texts {
        assert!(Value::parse(text).is_err(), "{text}");
    }
    let error = Value::parse("{\n \"é\": ?}").unwrap_err();
    assert_eq!(
        error.to_string(),
        "invalid JSON at line 2, column 7: expected a value, found '?'"
    );
}

#[test]
fn depth_is_limited_before_the_stack_is() {
    let nested = |depth| Value::parse(&("[".repeat(depth) + &"]".repeat(depth)));
    assert!(nested(MAX_DEPTH).is_ok());
    assert!(nested(MAX_DEPTH + 1).is_err());
    assert!(nested(100_000).unwrap_err().reason.contains("nested"));
}

#[test]
fn equal_meanings_share_their_canonical_text() {
    let value = Value::parse(r#"{"b":[1.0,10e-1,-0.0,1200,0.0120,1e30,12.5e-40],"a":-1.25}"#).unwrap();
    assert_eq!(
        value.canonical(),
        r#"{"a":-1.25,"b":[1,1,0,1200,0.012,1e30,125e-41]}"#
    );
}

#[test]
fn decimals_compare_and_divide_exactly() {
    let ascending = [
        "-1e99999999999",
        "-10",
        "-9.5",
        "0",
        "1e-400",
        "9007199254740992",
        "9007199254740993",
    ];
    assert!(
        ascending
            .windows(2)
            .all(|pair| decimal(pair[0]) < decimal(pair[1]))
    );
    for (number, divisor, expected) in [
        ("0.3", "0.1", true),
        ("19.99", "0.01", true),
        ("0.005", "0.01", false),
        ("-10", "2.5", true),
        ("1e999999999", "1024", true),
        ("1e999999999", "3", false),
        ("5", "0", false),
        ("0", "7", true),
    ] {
        assert_eq!(
            decimal(number).is_multiple_of(&decimal(divisor)),
            expected,
            "{number} / {divisor}"
        );
    }
}
