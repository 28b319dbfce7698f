//! If the text differed from Confluent's, a schema that was taken over would get a second id.

use super::{json, parse, record, schema};
use crate::Strictness;

/// A schema, and the text that Java's Avro 1.12 prints for it.
#[rustfmt::skip]
const STORED: &[(&str, &str)] = &[
    ("{ 'type': 'string', 'doc': 'dropped' }", "'string'"),
    ("/* licence */ ['null', // a note\n {'type':'int','url':'a://b/*'}]", "['null',{'type':'int','url':'a://b/*'}]"),
    ("{'z':1.50,'a':[1e3,1e7,0.00012,1234567890123456789],'items':'int','type':'array'}", "{'type':'array','items':'int','z':1.5,'a':[1000.0,1.0E7,1.2E-4,1234567890123456789]}"),
    ("{'aliases':['a.G','b.H','G'],'x':{},'size':2,'doc':'d','name':'a.F','namespace':'ignored','type':'fixed'}", "{'type':'fixed','name':'F','namespace':'a','doc':'d','size':2,'x':{},'aliases':['G','b.H']}"),
    ("{'x':1,'default':'A','symbols':['A'],'name':'E','namespace':'','type':'enum'}", "{'type':'enum','name':'E','symbols':['A'],'default':'A','x':1}"),
    (
        "{'fields':[{'x':1,'aliases':['b'],'order':'DESCENDING','default':'1.50','doc':'','type':'double','name':'a'},{'name':'c','type':'int','order':'ascending','doc':null}],'name':'R','type':'error'}",
        "{'type':'error','name':'R','fields':[{'name':'a','type':'double','doc':'','default':1.5,'order':'descending','aliases':['b'],'x':1},{'name':'c','type':'int'}]}",
    ),
    (
        "{'type':'record','name':'a.R','fields':[{'name':'f','type':[{'type':'fixed','name':'a.F','size':1},{'type':'fixed','name':'b.F','size':1},{'type':'fixed','name':'G','namespace':'','size':1}]},{'name':'g','type':['a.F','b.F','G','a.R']}]}",
        "{'type':'record','name':'R','namespace':'a','fields':[{'name':'f','type':[{'type':'fixed','name':'F','size':1},{'type':'fixed','name':'F','namespace':'b','size':1},{'type':'fixed','name':'G','namespace':'','size':1}]},{'name':'g','type':['F','b.F','G','R']}]}",
    ),
];

#[test]
fn the_stored_text_is_javas_and_does_not_change_again() {
    for (text, stored) in STORED {
        assert_eq!(schema(text).stored_text(), json(stored));
        assert_eq!(schema(stored).stored_text(), json(stored));
    }
}

#[test]
fn normalizing_sorts_properties_and_aliases_and_keeps_docs_and_defaults() {
    let text = record(
        "{'name':'a','type':{'type':'bytes','scale':2,'connect':{'z':1,'a':2},'precision':4,'logicalType':'decimal'}},\
         {'name':'b','type':'double','doc':'d','default':1,'aliases':['z','y'],'q':1,'p':2}",
    );
    let normalized = record(
        "{'name':'a','type':{'type':'bytes','logicalType':'decimal','precision':4,'scale':2,'connect':{'a':2,'z':1}}},\
         {'name':'b','type':'double','doc':'d','default':1.0,'aliases':['y','z'],'p':2,'q':1}",
    );
    assert_eq!(schema(&text).normalized_text(), json(&normalized));
    assert_eq!(schema(&normalized).stored_text(), json(&normalized));
}

#[test]
fn referenced_types_stay_names_also_in_a_diamond() {
    let id = "{'type':'fixed','name':'shop.Id','size':1}";
    let [left, right] = ["A", "B"].map(|name| {
        format!("{{'type':'record','name':'shop.{name}','fields':[{{'name':'id','type':{id}}}]}}")
    });
    let union = parse(
        "['shop.A', {'type':'shop.B'}, 'shop.Id']",
        &[&left, &right],
        Strictness::New,
    )
    .unwrap();
    assert_eq!(union.stored_text(), json("['shop.A','shop.B','shop.Id']"));
    assert_eq!(union.normalized_text(), union.stored_text());
    assert_eq!(union.decode(b"\x02x").unwrap(), json("{'shop.B':{'id':'x'}}"));
}

#[test]
fn a_name_that_another_type_hides_keeps_its_dot() {
    let text = "{'type':'record','name':'R','namespace':'a','fields':[{'name':'f','type':['R','.R']}]}";
    assert_eq!(
        parse(text, &[&record("")], Strictness::New)
            .unwrap()
            .stored_text(),
        json(text)
    );
}

#[test]
fn an_invalid_default_fails_only_when_it_is_checked_or_needed() {
    for (text, reason) in [
        (
            record("{'name':'a','type':'string','default':null}"),
            "field \"a\" of R: the default (null)",
        ),
        (
            record("{'name':'a','type':'int','default':2147483648}"),
            "not a valid int",
        ),
        (
            record("{'name':'a','type':['null','R'],'default':{'a':1}}"),
            "union [null, R]",
        ),
    ] {
        let schema = schema(&text);
        let error = schema.check_defaults().unwrap_err().0;
        assert!(error.contains(reason), "{error}");
        let error = schema.encode("{}", None).unwrap_err().0;
        assert!(
            error.contains("the field is missing, and its default is unusable"),
            "{error}"
        );
        let referring = parse("'int'", &[&text], Strictness::New).unwrap();
        referring.check_defaults().unwrap();
    }
    let usual = schema(&record("{'name':'a','type':'string','default':null}"));
    assert_eq!(usual.encode(&json("{'a':'x'}"), None).unwrap(), b"\x02x");
}

#[test]
fn stored_schemas_may_have_invalid_names() {
    for (text, reason) in [
        (record("{'name':'a-b','type':'int'}"), "field /a-b: invalid name"),
        (
            "{'type':'enum','name':'E','symbols':['1st']}".to_owned(),
            "invalid name \"1st\"",
        ),
        (
            "{'type':'fixed','name':'a b.F','size':1}".to_owned(),
            "invalid namespace",
        ),
    ] {
        let error = parse(&text, &[], Strictness::New).unwrap_err().0;
        assert!(error.contains(reason), "{error}");
        parse(&text, &[], Strictness::Stored).unwrap();
        parse("'int'", &[&text], Strictness::New).unwrap();
    }
    schema(&record(
        "{'name':'größe','type':['string','null'],'default':null}",
    ))
    .check_defaults()
    .unwrap();
    schema("{'type':'record','name':'Value','namespace':'db-1.public.2024_orders','fields':[]}");
}

#[test]
fn invalid_schemas_are_rejected_with_the_reason() {
    for (text, reason) in [
        ("", "invalid JSON at line 1"),
        ("/* a\n b */ ?", "line 2, column 7"),
        ("'int' /* open", "invalid JSON"),
        ("7", "expected a type"),
        ("'record'", "unknown type \"record\""),
        ("{}", "missing \"type\""),
        ("{'type':{'type':'int'}}", "expected a string for \"type\""),
        ("{'type':'array'}", "missing \"items\""),
        ("['int',['long']]", "cannot contain a union"),
        ("['int',{'type':'int','logicalType':'date'}]", "has \"int\" twice"),
        ("{'type':'fixed','name':'F','size':-1}", "\"size\" must be"),
        ("{'type':'fixed','name':'int','size':1}", "primitive"),
        ("{'type':'enum','name':'E','symbols':['A','A']}", "twice"),
        (
            "{'type':'enum','name':'E','symbols':['A'],'default':'B'}",
            "not one of its symbols",
        ),
        ("{'type':'record','name':'R'}", "missing \"fields\""),
        (
            &record("{'name':'a','type':'Missing'}"),
            "field /a: unknown type \"Missing\"",
        ),
        (
            &record("{'name':'a','type':'int'},{'name':'a','type':'int'}"),
            "two fields",
        ),
        (
            &record("{'name':'a','type':'int','order':'up'}"),
            "\"order\" must be",
        ),
        (
            &record(&format!("{{'name':'a','type':{}}}", record(""))),
            "two different definitions",
        ),
    ] {
        let error = parse(text, &[], Strictness::Stored).unwrap_err().0;
        assert!(error.contains(reason), "{text}: {error}");
    }
}

/// Breaks in production: a list of types in the order of their files is refused, or gets another text than in Confluent's registry.
#[test]
fn a_name_before_its_definition_is_defined_at_its_first_use() {
    let state = "{'type':'enum','name':'E','symbols':['A']}";
    let fields = |first: &str, second: &str| {
        record(&format!(
            "{{'name':'a','type':['string',{first}]}},{{'name':'b','type':{second}}}"
        ))
    };
    let (early, usual) = (schema(&fields("'E'", state)), schema(&fields(state, "'E'")));
    assert_eq!(early.stored_text(), json(&fields(state, "'E'")));
    assert_eq!(
        early.decode(b"\x02\0\0").unwrap(),
        json("{'a':{'E':'A'},'b':'A'}")
    );
    assert_eq!(early.normalized_text(), usual.normalized_text());

    let inner = "{'type':'record','name':'S','fields':[{'name':'r','type':['null','R']}]}";
    let outer = |inner: &str| record(&format!("{{'name':'s','type':{inner}}}"));
    let list = schema(&format!("[{},{inner}]", outer("'S'")));
    assert_eq!(list.stored_text(), json(&format!("[{},'S']", outer(inner))));
}
