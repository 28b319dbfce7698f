//! Without the limits, each of these inputs would overflow a stack, fill the memory or run for years.

use super::{LIST, joined, json, parse, record, schema};
use crate::value::MAX_DEPTH;
use crate::{Policy, Strictness};

const BILLION: &[u8] = b"\x80\xa8\xd6\xb9\x07";

fn rejection(text: &str) -> String {
    parse(text, &[], Strictness::New).unwrap_err().0
}

/// A union of the records `T0` to `T{count}`. Each has `fields`, in which `#` is the record before it.
fn chain(count: usize, fields: &str) -> String {
    let link = |index: usize| {
        let fields = fields.replace('#', &format!("T{index}"));
        format!("{{'type':'record','name':'T{}','fields':[{fields}]}}", index + 1)
    };
    format!(
        "[{{'type':'record','name':'T0','fields':[]}},{}]",
        joined(count, link)
    )
}

fn last_of_chain(count: usize, fields: &str) -> crate::Schema {
    parse(&format!("'T{count}'"), &[&chain(count, fields)], Strictness::New).unwrap()
}

#[test]
fn a_schema_of_10_mb_and_a_huge_name_are_rejected() {
    assert!(
        rejection(&format!("{{'type':'int','doc':'{}'}}", "x".repeat(10_000_000))).contains("the limit is")
    );
    let error = rejection(&format!(
        "{{'type':'fixed','name':'{}.F','size':1}}",
        "x".repeat(100_000)
    ));
    assert!(error.contains("longer than") && error.len() < 200, "{error}");
}

#[test]
fn nesting_works_up_to_its_limit_and_is_rejected_beyond() {
    let nested = |depth| "{'type':'array','items':".repeat(depth) + "'int'" + &"}".repeat(depth);
    assert!(rejection(&nested(10_000)).contains("nested"));
    let deepest = schema(&nested(MAX_DEPTH));
    assert_eq!(deepest.normalized_text(), json(&nested(MAX_DEPTH)));
    assert_eq!(deepest.reads(&deepest, Policy::Strict), []);
}

#[test]
fn a_long_chain_of_names_ends_every_recursion() {
    let deep = last_of_chain(10_000, "{'name':'a','type':'#','default':{}}");
    assert!(
        deep.reads(&deep, Policy::Strict)[0]
            .message
            .contains("too deeply")
    );
    assert!(deep.decode(b"").unwrap_err().0.contains("nested"));
    assert!(deep.encode("{}", None).unwrap_err().0.contains("nested"));
}

#[test]
fn a_chain_of_nullable_records_reads_itself_up_to_the_limit() {
    for (length, findings) in [(333, 0), (334, 1)] {
        let deep = last_of_chain(length, "{'name':'a','type':['null','#']}");
        assert_eq!(deep.reads(&deep, Policy::Strict).len(), findings);
    }
}

#[test]
fn a_union_of_thousands_of_records_reads_itself() {
    let wide = schema(&chain(3_000, ""));
    assert_eq!(wide.reads(&wide, Policy::Strict), []);
}

#[test]
fn types_that_double_at_each_level_are_compared_once_and_not_expanded() {
    let wide = last_of_chain(
        60,
        "{'name':'a','type':'#','default':{}},{'name':'b','type':'#','default':{}}",
    );
    assert_eq!(wide.reads(&wide, Policy::Strict), []);
    assert!(wide.decode(b"").unwrap_err().0.contains("longer than"));
    assert!(
        wide.encode("{}", None)
            .unwrap_err()
            .0
            .contains("too many defaults")
    );
}

#[test]
fn a_value_that_fits_two_branches_at_each_level_ends() {
    let twins = |default: &str| {
        let twin = "{'type':'record','name':'S','fields':[{'name':'a','type':['R','S']}]}";
        record(&format!("{{'name':'a','type':['R',{twin}]{default}}}"))
    };
    let value = "{'a':".repeat(60) + "1" + &"}".repeat(60);
    assert!(
        schema(&twins(""))
            .encode(&json(&value), None)
            .unwrap_err()
            .0
            .contains("too many")
    );
    let error = schema(&twins(&format!(",'default':{value}")))
        .check_defaults()
        .unwrap_err();
    assert!(error.0.contains("too complex"));
}

#[test]
fn a_few_bytes_cannot_declare_a_billion_elements() {
    for element in [
        "'null'",
        "'long'",
        &record(""),
        "{'type':'fixed','name':'F','size':0}",
    ] {
        for text in [
            format!("{{'type':'array','items':{element}}}"),
            format!("{{'type':'map','values':{element}}}"),
        ] {
            assert!(
                schema(&text)
                    .decode(BILLION)
                    .unwrap_err()
                    .0
                    .contains("1000000000 elements")
            );
        }
    }
    let many_small_blocks = b"\x80\x80\x08".repeat(100);
    let error = schema("{'type':'array','items':'null'}")
        .decode(&many_small_blocks)
        .unwrap_err();
    assert!(error.0.contains("longer than"), "{error}");
    assert!(
        schema("'bytes'")
            .decode(BILLION)
            .unwrap_err()
            .0
            .contains("ends early")
    );
    let huge = schema("{'type':'fixed','name':'F','size':2000000000,'logicalType':'decimal','precision':9}");
    assert!(huge.decode(b"x").is_err() && huge.encode("1", None).is_err());
}

#[test]
fn a_recursive_value_is_as_deep_as_json_may_be() {
    let list = |length: usize| [vec![2; length - 1], vec![0]].concat();
    let longest = schema(LIST).decode(&list(MAX_DEPTH)).unwrap();
    assert_eq!(schema(LIST).encode(&longest, None), Ok(list(MAX_DEPTH)));
    for length in [MAX_DEPTH + 1, 10_000] {
        assert!(
            schema(LIST)
                .decode(&list(length))
                .unwrap_err()
                .0
                .contains("nested")
        );
    }
    assert!(
        schema(&record("{'name':'a','type':'R'}"))
            .decode(b"")
            .unwrap_err()
            .0
            .contains("nested")
    );
}

#[test]
fn findings_are_limited() {
    let fields = joined(1_000, |index| format!("{{'name':'f{index}','type':'int'}}"));
    assert_eq!(
        schema(&record(&fields))
            .reads(&schema(&record("")), Policy::Strict)
            .len(),
        100
    );
}

#[test]
fn names_before_their_definitions_cannot_nest_deeper_than_a_text() {
    let list = |count: usize| {
        let link = |at: usize| {
            format!(
                "{{'type':'record','name':'T{at}','fields':[{{'name':'a','type':'T{}'}}]}}",
                at + 1
            )
        };
        format!(
            "[{},{{'type':'fixed','name':'T{count}','size':1}}]",
            joined(count, link)
        )
    };
    schema(&schema(&list(80)).stored_text());
    for count in [100, 10_000] {
        assert!(rejection(&list(count)).contains("nested too deeply"));
    }
}
