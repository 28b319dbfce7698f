use super::{encode, json, parse_with, refusal, rows, schema};
use crate::Strictness;

#[test]
fn the_stored_text_keeps_the_order_and_the_normalized_text_sorts() {
    let parsed = schema("{ 'type': 'object',\n 'properties': {'b': {'enum': [2, 1]}, 'a': true} }");
    assert_eq!(
        parsed.stored_text(),
        json("{'type':'object','properties':{'b':{'enum':[2,1]},'a':true}}")
    );
    assert_eq!(
        parsed.normalized_text(),
        json("{'properties':{'a':true,'b':{'enum':[2,1]}},'type':'object'}")
    );
}

/// Python sends `1e-07`, and a topic that Confluent wrote has `1E-7`. Both must be one schema.
#[test]
fn numbers_are_stored_as_confluent_spells_them() {
    let stored =
        schema("{'enum':[1e-07,0.000001,1.50,15e-1,1e2,12.5e3,-0,-0.0,100,1e99999999999]}").stored_text();
    assert_eq!(
        stored,
        json("{'enum':[1E-7,0.000001,1.50,1.5,1E+2,1.25E+4,0,0.0,100,1e99999999999]}")
    );
    assert_eq!(schema(&stored).stored_text(), stored);
}

#[test]
fn an_invalid_schema_is_rejected_with_its_place_unless_it_is_stored() {
    let table = "
{'type':'text'} | #/type: unknown type \"text\"
{'type':['null',1]} | #/type/1: expected the name of a type, found a number
{'properties':{'a':'string'}} | #/properties/a: expected a schema
{'properties':[]} | #/properties: expected an object, found an array
{'properties':{'a':{'required':true}}} | #/properties/a/required: expected an array of names
{'maxLength':1.5} | #/maxLength: expected an integer
{'minimum':'1'} | #/minimum: expected a number
{'exclusiveMinimum':true} | #/exclusiveMinimum: expected a number
{@4,'exclusiveMinimum':1} | #/exclusiveMinimum: expected a boolean
{'multipleOf':0.0} | #: multipleOf must not be 0
{'enum':'a'} | #/enum: expected an array
{'oneOf':{}} | #/oneOf: expected an array
{'title':1} | #/title: expected a string
{'pattern':'(a'} | #/pattern: invalid regular expression
{@2020,'items':[{}]} | #/items: in draft 2020-12
{@2020,'$defs':{'unused':{'type':'text'}}} | #/$defs/unused/type: unknown type
{'$ref':'#/definitions/a'} | #/$ref: \"#/definitions/a\" does not exist
{'$ref':'#'} | #/$ref: a circle of references
{'$ref':'#/a','a':{'$ref':'#/b'},'b':{'$ref':'#/a'}} | #/$ref: a circle of references
{'$ref':'http://127.0.0.1:1/a.json#/b'} | #/$ref: \"http://127.0.0.1:1/a.json\" is not among the schema's references
{'$ref':'file:///a.json'} | #/$ref: \"file:///a.json\" is not among
{'$ref':'Cargo.toml'} | #/$ref: \"Cargo.toml\" is not among";
    for row in rows(table) {
        assert!(
            refusal(row[0]).starts_with(row[1]),
            "{row:?}: {}",
            refusal(row[0])
        );
        assert!(parse_with(row[0], &[], Strictness::Stored).is_ok(), "{row:?}");
    }
    assert_eq!(
        refusal("'string'"),
        "a JSON Schema is an object or a boolean, not a string"
    );
    assert!(refusal("{'type':").starts_with("invalid JSON at line 1, column 9"));
}

#[test]
fn unknown_keywords_drafts_and_dialects_of_patterns_are_accepted() {
    schema(
        "{'$schema':'urn:mine','x-owner':{'type':7},'pattern':'(?<=a)\\\\1\\\\Q(','definitions':{'unused':1}}",
    );
    schema("{'properties':{'$ref':{'type':'string'}},'default':{'$ref':'nowhere'}}");
    schema("{'$ref':'http://json-schema.org/draft-07/schema#'}");
}

#[test]
fn every_form_of_reference_finds_its_target() {
    let references = [
        ("null.json", "{'type':'null'}"),
        (
            "lib/all.json",
            "{'definitions':{'a':{'$ref':'#/definitions/b'},'b':{'$ref':'near.json'}}}",
        ),
        ("lib/near.json", "{'$ref':'../null.json'}"),
        (
            "named",
            "{'$id':'https://example.com/id.json','$defs':{'a':{'$anchor':'here','type':'null'}}}",
        ),
        (
            "https://example.com/x/null.json",
            "{'$ref':'null.json#/a','a':{'type':'null'}}",
        ),
    ];
    for text in [
        "{'$ref':'#/definitions/a~1b%20c~0','definitions':{'a/b c~':{'type':'null'}}}",
        "{'$ref':'#/$defs/a','definitions':{'a':{'type':'null'}}}",
        "{'$ref':'#/x/1','x':[{},{'type':'null'}]}",
        "{'$ref':'#a','definitions':{'x':{'$id':'#a','type':'null'}}}",
        "{@4,'$ref':'#a','definitions':{'x':{'id':'#a','type':'null'}}}",
        "{'$id':'urn:me','$ref':'urn:me#/a','a':{'type':'null'}}",
        "{@2020,'$ref':'inner','a':{},'$defs':{'x':{'$id':'inner','$ref':'#/a','a':{'type':'null'}}}}",
        "{'$ref':'null.json'}",
        "{'$ref':'./null.json#'}",
        "{'$id':'https://example.org/a/b.json','$ref':'null.json'}",
        "{'$id':'https://example.org/a/b.json','$ref':'https://example.org/a/null.json'}",
        "{'$id':'https://example.com/y/b.json','$ref':'../x/null.json'}",
        "{'$ref':'lib/all.json#/definitions/a'}",
        "{'$ref':'named#here'}",
        "{'$ref':'https://example.com/id.json#/$defs/a'}",
    ] {
        let parsed =
            parse_with(text, &references, Strictness::New).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(
            encode(&parsed, "1").unwrap_err(),
            "expected null, found a number",
            "{text}"
        );
    }
}

#[test]
fn a_fault_in_a_reference_names_the_reference() {
    let error = |text| {
        parse_with(
            "{'$ref':'a'}",
            &[("a", text), ("b", "{'$ref':'a'}")],
            Strictness::New,
        )
        .err()
    };
    assert!(error("{'type':1}").unwrap().starts_with("a#/type: "));
    assert!(
        error("syntax = 1")
            .unwrap()
            .starts_with("reference \"a\": invalid JSON")
    );
    assert!(error("{'$ref':'b'}").unwrap().contains("a circle of references"));
}
