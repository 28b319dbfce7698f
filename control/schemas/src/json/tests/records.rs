use super::{encode, json, rows, schema};

#[test]
fn encode_validates_and_names_the_place_that_fails() {
    for row in rows(include_str!("records.txt")) {
        let parsed = schema(row[0]);
        assert_eq!(encode(&parsed, row[1]), Ok(json(row[1])), "{row:?}");
        assert_eq!(encode(&parsed, row[2]), Err(row[3].to_owned()), "{row:?}");
    }
}

#[test]
fn decode_keeps_digits_and_order_and_does_not_validate() {
    let decoded = schema("false").decode(b"{ \"z\": 12345678901234567890.10,\n \"a\": \"\\u00e9\" }");
    assert_eq!(decoded.unwrap(), r#"{"z":12345678901234567890.10,"a":"é"}"#);
}

#[test]
fn decode_rejects_a_payload_that_is_not_json() {
    for payload in [&b""[..], b"\x02\x06abc", b"\"\xff\"", b"{} {}"] {
        assert!(
            schema("{}")
                .decode(payload)
                .unwrap_err()
                .0
                .starts_with("invalid JSON")
        );
    }
}
