use engine::batch::{Batch, BatchBuilder, RecordHeader};
use schemas::frame::SchemaKey;
use types::{Offset, Timestamp};

use super::FieldFilter;
use crate::schema::{Decoded, DecodedRecord};

const ORDER: &str = r#" {"id": 9007199254740993, "status": "Paid", "amount": 120.50, "zip": "01234", "total": "900",
    "note": "a \"b\", {c}", "city": "K\u00f6ln", "tag": "\u0061b", "gift": false, "coupon": null, "a.b": 1, "orderId": 7, "_x": 1,
    "created": "2026-01-31T12:00:00Z", "customer": {"name": "Ada Lovelace", "status": "new"},
    "items": [{"sku": "a", "count": 1}, {"sku": "b", "count": 5}], "tags": ["x", "y"]}"#;

fn takes_decoded(filter: &str, key: &[u8], value: Option<&[u8]>, decoded: &DecodedRecord) -> bool {
    let filter: FieldFilter = filter.parse().unwrap_or_else(|why| panic!("{filter}: {why}"));
    let header = |key, value| RecordHeader { key, value };
    let headers = [
        header(b"Trace.id".as_slice(), Some(b"t1".as_slice())),
        header(b"try", Some(b"3")),
    ];
    let mut batch = BatchBuilder::new(Offset(0));
    batch.append_with_headers(Timestamp(0), Some(key), value, &headers);
    let bytes = batch.build().unwrap();
    let records = Batch::only(&bytes).unwrap().records(1 << 20).unwrap();
    let is_taken = filter.takes(&(&records).into_iter().next().unwrap().unwrap(), decoded);
    assert!(
        !is_taken || decoded.value.is_some() || filter.may_take_any(&bytes),
        "{filter:?} skips the batch"
    );
    is_taken
}

fn takes(filter: &str, value: &str) -> bool {
    takes_decoded(
        filter,
        br#"{"shop":7}"#,
        Some(value.as_bytes()),
        &DecodedRecord::default(),
    )
}

/// Breaks in production: a filter hides the record that the user looks for.
#[test]
fn conditions_that_hold() {
    let filters = r#"status=paid; STATUS = "PAID"; status==Paid; status!==paid; status!=open; status~ai; status!~x; .status=paid
        amount>100; amount=120.5; amount<=1.205e2; amount>-1; id=9007199254740993; id>9007199254740992; total<1000; total=900
        zip=01234; note='a "b", {c}'; note~"\"b\""; city=KÖLN; value~köln; tag=ab; gift=false; coupon=null; absent=null; absent!=1; "a.b"=1
        order_id=7; created>=2026-01-31; created<2026-01-31T12:01; customer.name="ada lovelace"; customer!=null; customer~ada
        items.sku=b; items[].count>4; items[0].sku=a; items.1.sku=b; items[2]=null; items.sku!=c; tags=y; value.status=paid
        key.shop=7; key~shop; header.trace.id=T1; headers.try>=3; header.absent=null; header.try!=4
        status=paid amount>100; status=paid, amount>100; status=paid AND gift=false; status=open or amount>1&&gift=false"#;
    for filter in filters.split([';', '\n']) {
        assert!(takes(filter, ORDER), "{filter}");
    }
}

/// Breaks in production: a filter shows records that do not meet it.
#[test]
fn conditions_that_fail() {
    let filters = r#"status=pai; status=new; status==paid; status!=PAID; name~ada; amount>120.5; amount>abc; status>1; zip=1234
        id=9007199254740992; coupon!=null; coupon="null"; coupon<1; absent>0; absent!=null; x=1; a=1; items[0].sku=b; items.sku!=b
        key.shop=8; "key".shop=7; header.try>3; status=paid amount>200; status=open || amount>1 gift=true; value=null"#;
    for filter in filters.split([';', '\n']) {
        assert!(!takes(filter, ORDER), "{filter}");
    }
}

/// Breaks in production: a filter finds nothing in the records of Kafka Connect, or in logs with flat names.
#[test]
fn fields_are_found_in_envelopes_and_under_flat_names() {
    let row = r#"{"schema":{"type":"struct"},"payload":{"status":"paid"}}"#;
    assert!(takes("status=paid payload.status=paid", row) && !takes("status!=paid", row));
    let log = r#"{"log":{"file.name":"a"},"log.level":"error"}"#;
    assert!(takes("log.level=error log.file.name=a", log) && !takes("log.level!=error", log));
}

/// Breaks in production: a range of times selects other records than it names.
#[test]
fn times_are_compared_as_times() {
    let filters = "at>2026-01-31T12:00:00Z; at>2026-01-31T13:00+01:00; at<'2026-01-31 12:01'; at=2026-01-31T12:00:00.500Z
        at<2026-01-31T12:00:00.500001Z";
    for at in [
        r#""2026-01-31T12:00:00.5Z""#,
        r#""2026-01-31T13:00:00.5+01:00[Europe/Oslo]""#,
        "1769860800500",
        "1769860800500000",
        "1769860800.5",
    ] {
        for filter in filters.split([';', '\n']) {
            assert!(takes(filter, &format!(r#"{{"at":{at}}}"#)), "{filter} {at}");
        }
    }
    assert!(takes("created=1769860800000 created<1769860801", ORDER));
    assert!(!takes("file=2026-01-31", r#"{"file":"1769817600.log"}"#));
    assert!(!takes("n=1769860800", r#"{"n":1769860800000}"#));
}

/// Breaks in production: the console's filter reads a time in another zone than its page shows, or misses a date.
#[test]
fn a_zone_in_brackets_is_that_of_both_sides() {
    for at in [r#""2026-01-31T18:30:00Z""#, "1769884200000", r#""2026-02-01""#] {
        let record = format!(r#"{{"at":{at}}}"#);
        assert!(
            takes("at=2026-02-01[+05:30] at<'2026-02-01 00:01[+05:30]'", &record),
            "{at}"
        );
        assert!(!takes("at>2026-02-01[+05:30]", &record), "{at}");
    }
    assert!(!takes("at=2026-02-01T00:00+05:30", r#"{"at":"2026-02-01"}"#));
    assert!(takes("file>2026-02-01[+05:30]", r#"{"file":"2026-02-01.log"}"#));
}

#[test]
fn a_field_wins_over_the_part_of_the_same_name() {
    assert!(takes("value>20 key=a", r#"{"key":"a","value":21.5}"#));
    assert!(takes("value>20", "21.5") && takes("value~ERROR", "an error"));
}

#[test]
fn a_record_without_fields_meets_no_condition_on_them() {
    for filter in ["status!=paid", "status=null"] {
        assert!(!takes(filter, "plain") && !takes_decoded(filter, b"k", None, &DecodedRecord::default()));
    }
    assert!(takes_decoded(
        "value=null key=K",
        b"k",
        None,
        &DecodedRecord::default()
    ));
}

#[test]
fn the_json_of_a_schema_stands_for_the_bytes() {
    let decoded = |json: &str| {
        Some(Decoded {
            schema: SchemaKey::Id(1),
            json: Ok(json.to_owned()),
        })
    };
    let decoded = DecodedRecord {
        key: decoded(r#""k""#),
        value: decoded(r#"{"amount":"4200"}"#),
    };
    assert!(takes_decoded("key=k amount>999", b"\0", Some(b"\0"), &decoded));
    assert!(!takes_decoded("key!=k", b"\0", Some(b"\0"), &decoded));
}

/// Breaks in production: one record or one filter ends the broker.
#[test]
fn broken_input_is_survived() {
    for end in 0..ORDER.len() {
        takes("items.count>9 or note=x or tags[1]=z", &ORDER[..end]);
    }
    for value in [
        "[".repeat(50_000) + &"]".repeat(50_000),
        r#"{1:2,"a"}]"#.to_owned(),
        r#"{"\"#.to_owned(),
    ] {
        assert!(!takes("a=1", &value));
    }
    let filter = r#"ä[0]."b\"".c >= 'é' or d!~"\u00e4""#;
    for (end, _) in filter.char_indices() {
        let _ = filter[..end].parse::<FieldFilter>();
    }
}

#[test]
fn a_wrong_filter_says_what_is_wrong() {
    for (filter, reason) in [
        ("", "expected the name of a field"),
        ("paid", "after \"paid\""),
        ("name=Ada Lovelace", "needs quotes"),
        ("a=", "expected a value after ="),
        ("a= b=1", "found b=1"),
        ("a=>1", "found >1"),
        ("a=\"b", "not closed"),
        ("a[0=1", "expected ]"),
        ("a=1 or", "after \"or\""),
        ("(a=1)", "parentheses"),
        ("a=1 ".repeat(33).as_str(), "more than 32"),
        ("a.".repeat(40).as_str(), "more than 32"),
    ] {
        let why = filter.parse::<FieldFilter>().unwrap_err();
        assert!(why.contains(reason), "{filter}: {why}");
    }
}
