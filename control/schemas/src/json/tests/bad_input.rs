//! Large and twisted input. Without its limit, each test would overflow the stack or run for hours.

use super::{encode, reasons, refusal, schema};
use crate::value::MAX_DEPTH;

fn list(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(",")
}

/// Definitions `0` to `count`. In `link`, `NEXT` is a reference to the following one.
fn chain(count: usize, link: &str, last: &str) -> String {
    let links = list(count, |n| {
        format!(
            "'{n}':{}",
            link.replace("NEXT", &format!("{{'$ref':'#/d/{}'}}", n + 1))
        )
    });
    format!("{{'$ref':'#/d/0','d':{{{links},'{count}':{last}}}}}")
}

#[test]
fn a_schema_of_10_mb_is_rejected() {
    assert!(refusal(&format!("{{'title':'{}'}}", "a".repeat(10 << 20))).contains("the limit is"));
}

#[test]
fn too_many_values_subschemas_or_ids_are_rejected() {
    assert!(
        refusal(&format!("{{'default':[{}0]}}", "0,".repeat(1_000_000))).contains("more than 1000000 values")
    );
    assert!(refusal(&format!("{{'items':[{}{{}}]}}", "{},".repeat(450_000))).contains("too complex"));
    let ids = list(1000, |n| format!("{{'$id':'{n}'}}"));
    assert!(
        refusal(&format!("{{'$id':'urn:{}/','x':[{ids}]}}", "a".repeat(100_000))).contains("too complex")
    );
}

#[test]
fn nesting_is_limited_and_works_up_to_the_limit() {
    let nested = |depth: usize| "{'items':".repeat(depth - 1) + "{}" + &"}".repeat(depth - 1);
    assert!(refusal(&nested(10_000)).contains("nested more than"));
    let deepest = schema(&nested(MAX_DEPTH));
    assert!(reasons(&deepest, &deepest).is_empty());
    let lists = schema("{'type':['array','null'],'items':{'$ref':'#'}}");
    let record = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
    assert!(encode(&lists, &record(MAX_DEPTH)).is_ok());
    assert!(
        lists
            .decode(record(10_000).as_bytes())
            .unwrap_err()
            .0
            .contains("nested more than")
    );
}

#[test]
fn a_long_chain_of_references_is_followed() {
    let long = schema(&chain(20_000, "NEXT", "{'type':'null'}"));
    assert!(reasons(&long, &schema("{'type':'null'}")).is_empty());
    assert!(encode(&long, "1").is_err());
    assert!(refusal(&chain(20_000, "NEXT", "{'$ref':'#/d/0'}")).contains("a circle of references"));
}

#[test]
fn a_change_behind_10000_references_is_found() {
    let [old, new] = ["number", "integer"].map(|kind| {
        schema(&chain(
            10_000,
            "{'properties':{'a':NEXT}}",
            &format!("{{'type':'{kind}'}}"),
        ))
    });
    assert!(reasons(&old, &new).is_empty());
    let [reason] = &reasons(&new, &old)[..] else {
        panic!("expected one reason")
    };
    assert!(
        reason.starts_with("#/.../") && reason.contains("the type differs") && reason.len() < 1200,
        "{reason}"
    );
}

#[test]
fn shared_definitions_are_compared_once() {
    let link = "{'anyOf':[{'items':NEXT},{'items':NEXT,'minItems':1},{'properties':{'a':NEXT,'b':NEXT}}]}";
    let [old, new] = ["{'type':'number'}", "{'type':'integer'}"].map(|last| schema(&chain(200, link, last)));
    assert!(reasons(&old, &new).is_empty());
    assert!(!reasons(&new, &old).is_empty());
}

#[test]
fn a_huge_one_of_can_grow_and_change_its_order() {
    let old = schema(&format!(
        "{{'oneOf':[{}]}}",
        list(10_000, |n| format!("{{'const':{n}}}"))
    ));
    let new = schema(&format!(
        "{{'oneOf':[{}]}}",
        list(10_100, |n| format!("{{'const':{}}}", 10_099 - n))
    ));
    assert!(reasons(&new, &old).is_empty());
    assert!(reasons(&old, &new)[0].starts_with("#/oneOf: "));
    assert!(encode(&old, "9999").is_ok());
}

#[test]
fn a_comparison_ends_when_its_budget_is_spent() {
    // Every branch of the writer fits all but the last of the reader's, so the last search tries every pair.
    let titled = |count| list(count, |n| format!("{{'minimum':0,'title':'{n}'}}"));
    let writer = schema(&format!("{{'anyOf':[{}]}}", titled(3000)));
    let reader = schema(&format!("{{'anyOf':[{},{{'type':'null'}}]}}", titled(2999)));
    assert!(reasons(&reader, &writer)[0].contains("too complex to compare"));
}

#[test]
fn the_number_of_reasons_is_limited() {
    let with = |kind| {
        schema(&format!(
            "{{'properties':{{{}}}}}",
            list(1000, |n| format!("'{n}':{{'type':'{kind}'}}"))
        ))
    };
    assert_eq!(reasons(&with("null"), &with("string")).len(), 50);
}

#[test]
fn validation_ends_in_circles_and_at_exponential_work() {
    for circle in [
        "{'allOf':[{'$ref':'#'}]}",
        "{'not':{'$ref':'#'}}",
        "{@2020,'unevaluatedItems':false,'$ref':'#'}",
    ] {
        assert!(
            encode(&schema(circle), "[]").unwrap_err().contains("levels deep"),
            "{circle}"
        );
    }
    let doubling = schema(&chain(100, "{'allOf':[NEXT,NEXT]}", "{}"));
    assert!(encode(&doubling, "1").unwrap_err().contains("too much work"));
}

#[test]
fn patterns_and_exponents_take_bounded_time() {
    let text = |length| format!("'{}b'", "a".repeat(length));
    assert!(
        encode(&schema("{'pattern':'^(a+)+$'}"), &text(10_000))
            .unwrap_err()
            .contains("does not match")
    );
    assert!(
        encode(&schema("{'pattern':'(a?){1000}c'}"), &text(1_000_000))
            .unwrap_err()
            .contains("too much work")
    );
    assert!(encode(&schema("{'pattern':'((a{1000}){1000}){1000}'}"), "'b'").is_ok());
    assert!(encode(&schema("{'multipleOf':1e-999999999,'minimum':1}"), "1e999999999").is_ok());
}

#[test]
fn dynamic_scopes_that_double_at_each_level_end() {
    let resource = |level: usize, side: &str| {
        let next = level + 1;
        format!(
            "'{side}{level}':{{'$id':'{side}{level}','$dynamicAnchor':'n{level}','items':{{'$dynamicRef':'#n{level}'}},
              'anyOf':[{{'$ref':'a{next}'}},{{'$ref':'b{next}'}}]}},"
        )
    };
    let levels: String = (0..40)
        .flat_map(|level| [resource(level, "a"), resource(level, "b")])
        .collect();
    let text = format!("{{@2020,'$ref':'a0','$defs':{{{levels}'a':{{'$id':'a40'}},'b':{{'$id':'b40'}}}}}}");
    assert!(refusal(&text).contains("too complex"));
}
