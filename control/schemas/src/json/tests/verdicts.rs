use super::{parse_with, reasons, rows, schema};
use crate::{Policy, Strictness};

#[test]
fn pairs_get_confluents_verdicts_in_both_directions() {
    let mut count = 0;
    for row in rows(include_str!("pairs.txt")) {
        let (old, new) = (schema(row[2]), schema(row[3]));
        for (expected, reader, writer) in [(row[0], &new, &old), (row[1], &old, &new)] {
            let [strict, lenient] =
                [Policy::Strict, Policy::Lenient].map(|policy| reader.reads(writer, policy));
            let verdict = match (strict.is_empty(), lenient.is_empty()) {
                (true, true) => "yes",
                (false, true) => "lenient",
                (false, false) => "no",
                (true, false) => "only strict",
            };
            assert_eq!(verdict, expected, "{row:?}: {strict:?}");
            assert!(
                strict.iter().all(|reason| reason.message.contains("reader")),
                "{row:?}: {strict:?}"
            );
            assert_eq!(reasons(reader, reader), [""; 0], "{row:?}");
        }
        count += 1;
    }
    assert!(count >= 100);
}

#[test]
fn each_reason_names_its_path() {
    let writer = schema(
        "{'properties':{'a/b':{'type':'string'},'id':{},
          'tags':{'items':{'oneOf':[{'type':'null'},{'type':'string','maxLength':9}]}},
          'state':{'type':'string','enum':['on','off']}}}",
    );
    let reader = schema(
        "{'properties':{'a/b':{'type':'integer'},'id':{},
          'tags':{'items':{'oneOf':[{'type':'null'},{'type':'string','maxLength':8}]}},
          'state':{'type':'string','enum':['on']}},'required':['id']}",
    );
    assert_eq!(
        reasons(&reader, &writer),
        [
            "#/required/id: the reader requires this property without a default, but the writer may omit it",
            "#/properties/a~1b: the type differs: the reader has an integer, but the writer has a string",
            "#/properties/state/enum: the reader's enum lacks the writer's value \"off\"",
            "#/properties/tags/items/oneOf/1/maxLength: the reader has maxLength 8, but the writer has 9",
        ]
    );
}

#[test]
fn a_change_inside_a_reference_counts() {
    let with = |customer| {
        let order = "{'properties':{'buyer':{'$ref':'customer.json'}}}";
        parse_with(order, &[("customer.json", customer)], Strictness::New).unwrap()
    };
    let (old, new) = (
        with("{'properties':{'age':{'type':'number'}}}"),
        with("{'properties':{'age':{'type':'integer'}}}"),
    );
    assert!(reasons(&old, &new).is_empty());
    assert!(reasons(&new, &old)[0].starts_with("#/properties/buyer/properties/age: "));
}

/// `b` first fits on the assumption that `a` fits. `a` then fails, harmlessly, because the reader has another
/// branch. A remembered "fits" for `b` would hide the change under `second`.
#[test]
fn a_verdict_that_relied_on_a_failed_pair_is_withdrawn() {
    let with = |first: &str, kind: &str| {
        schema(&format!(
            "{{'properties':{{'first':{first},'second':{{'$ref':'#/$defs/b'}}}},'$defs':{{
               'a':{{'properties':{{'b':{{'$ref':'#/$defs/b'}},'z':{{'type':'{kind}'}}}}}},
               'b':{{'properties':{{'a':{{'$ref':'#/$defs/a'}}}}}}}}}}"
        ))
    };
    let writer = with("{'$ref':'#/$defs/a'}", "string");
    let reader = with("{'anyOf':[{'$ref':'#/$defs/a'},{}]}", "null");
    assert!(reasons(&reader, &writer)[0].starts_with("#/properties/second/properties/a/properties/z: "));
}
