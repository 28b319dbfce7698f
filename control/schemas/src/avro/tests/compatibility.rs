//! A wrong verdict blocks a deployment, or lets a producer break its consumers.

use super::{LIST, parse, record, schema};
use crate::{Policy, Strictness};

/// The old schema, the new schema, whether the new reads the old, and whether the old reads the new.
/// A text that begins with `{'name'` or is empty holds the fields of a record.
/// Java's Avro 1.12 gives the same verdicts.
#[rustfmt::skip]
const PAIRS: &[(&str, &str, bool, bool)] = &[
    // primitive types
    ("'int'", "{'type':'int'}", true, true),
    ("'int'", "'long'", true, false),
    ("'int'", "'float'", true, false),
    ("'int'", "'double'", true, false),
    ("'long'", "'float'", true, false),
    ("'long'", "'double'", true, false),
    ("'float'", "'double'", true, false),
    ("'string'", "'bytes'", true, true),
    ("'int'", "'string'", false, false),
    ("'boolean'", "'int'", false, false),
    ("'null'", "'string'", false, false),
    // logical types
    ("'long'", "{'type':'long','logicalType':'timestamp-millis'}", true, true),
    ("{'type':'int','logicalType':'date'}", "{'type':'long','logicalType':'time-micros'}", true, false),
    ("{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}", "{'type':'bytes','logicalType':'decimal','precision':9}", true, true),
    // arrays and maps
    ("{'type':'array','items':'int'}", "{'type':'array','items':'long'}", true, false),
    ("{'type':'map','values':'float'}", "{'type':'map','values':'double'}", true, false),
    ("{'type':'array','items':'int'}", "{'type':'map','values':'int'}", false, false),
    ("'int'", "{'type':'array','items':'int'}", false, false),
    // unions
    ("'string'", "['null','string']", true, false),
    ("'string'", "['string']", true, true),
    ("['null','string']", "['string','null']", true, true),
    ("['null','int']", "['null','int','string']", true, false),
    ("['null','int']", "['null','long']", true, false),
    ("['int','long']", "'long'", true, true),
    ("['int','float']", "'double'", true, false),
    ("['null','int']", "['null','string']", false, false),
    ("[]", "'int'", true, false),
    ("['null',{'type':'array','items':'int'}]", "['null',{'type':'array','items':['int','string']}]", true, false),
    // enums
    ("{'type':'enum','name':'E','symbols':['A']}", "{'type':'enum','name':'E','symbols':['A','B']}", true, false),
    ("{'type':'enum','name':'E','symbols':['A','B']}", "{'type':'enum','name':'E','symbols':['B','A']}", true, true),
    ("{'type':'enum','name':'E','symbols':['A'],'default':'A'}", "{'type':'enum','name':'E','symbols':['A','B']}", true, true),
    ("{'type':'enum','name':'E','symbols':['A']}", "{'type':'enum','name':'F','symbols':['A']}", false, false),
    ("{'type':'enum','name':'E','symbols':['A']}", "{'type':'enum','name':'F','aliases':['E'],'symbols':['A']}", true, false),
    ("{'type':'enum','name':'E','symbols':['A']}", "'string'", false, false),
    // fixed
    ("{'type':'fixed','name':'F','size':4}", "{'type':'fixed','name':'F','size':8}", false, false),
    ("{'type':'fixed','name':'a.F','size':4}", "{'type':'fixed','name':'b.F','size':4}", true, true),
    ("{'type':'fixed','name':'F','size':4}", "'bytes'", false, false),
    ("{'type':'fixed','name':'F','size':4}", "{'type':'enum','name':'F','symbols':['A']}", false, false),
    ("{'type':'fixed','name':'a.F','size':4}", "[{'type':'fixed','name':'a.F','size':2},{'type':'fixed','name':'b.F','size':4}]", true, false),
    // fields
    ("", "{'name':'a','type':'int'}", false, true),
    ("", "{'name':'a','type':'int','default':0}", true, true),
    ("", "{'name':'a','type':['null','int']}", false, true),
    ("", "{'name':'a','type':['null','int'],'default':null}", true, true),
    ("", "{'name':'a','type':{'type':'enum','name':'E','symbols':['A'],'default':'A'}}", false, true),
    ("{'name':'a','type':'int'},{'name':'b','type':'string'}", "{'name':'b','type':'string'},{'name':'a','type':'int'}", true, true),
    ("{'name':'a','type':'int'}", "{'name':'b','type':'int'}", false, false),
    ("{'name':'a','type':'int'}", "{'name':'A','type':'int'}", false, false),
    ("{'name':'a','type':'int'}", "{'name':'b','type':'int','aliases':['a']}", true, false),
    ("{'name':'a','type':'int'}", "{'name':'b','type':'string','aliases':['a'],'default':''}", false, false),
    ("{'name':'a','type':'int'},{'name':'b','type':'int'}", "{'name':'b','type':'int','aliases':['a']}", false, false),
    ("{'name':'a','type':'int','default':1}", "{'name':'a','type':'int','default':2,'doc':'d','order':'ignore'}", true, true),
    ("{'name':'a','type':'int','default':0}", "{'name':'a','type':'string','default':''}", false, false),
    // names of records
    ("", "{'type':'record','name':'S','fields':[]}", false, false),
    ("", "{'type':'record','name':'R','namespace':'other','fields':[]}", true, true),
    ("", "{'type':'error','name':'R','fields':[]}", true, true),
    ("", "{'type':'record','name':'S','aliases':['R'],'fields':[]}", true, false),
    ("{'type':'record','name':'a.R','fields':[]}", "{'type':'record','name':'b.S','aliases':['R'],'fields':[]}", false, false),
    ("{'type':'record','name':'a.R','fields':[]}", "{'type':'record','name':'b.S','aliases':['a.R'],'fields':[]}", true, false),
    ("", "[{'type':'record','name':'S','fields':[]},{'type':'record','name':'R','fields':[]}]", true, false),
    // nested, moved and recursive types
    ("{'name':'a','type':['null',{'type':'record','name':'S','fields':[]}]}", "{'name':'a','type':['null',{'type':'record','name':'S','fields':[{'name':'x','type':'int'}]}]}", false, true),
    ("{'name':'a','type':{'type':'fixed','name':'F','size':1}},{'name':'b','type':'F'}", "{'name':'b','type':{'type':'fixed','name':'F','size':1}},{'name':'a','type':'F'}", true, true),
    ("{'name':'next','type':['null','R']},{'name':'a','type':'int'}", "{'name':'next','type':['null','R']},{'name':'a','type':'long'}", true, false),
    ("{'name':'all','type':{'type':'array','items':'R'}}", "{'name':'all','type':{'type':'array','items':['R','null']}}", true, false),
];

#[test]
fn every_pair_has_javas_verdict_in_both_directions() {
    let whole = |text: &str| {
        schema(&if text.is_empty() || text.starts_with("{'name'") {
            record(text)
        } else {
            text.to_owned()
        })
    };
    for &(old_text, new_text, backward, forward) in PAIRS {
        let (old, new) = (whole(old_text), whole(new_text));
        let verdicts = [(&new, &old), (&old, &new), (&old, &old), (&new, &new)]
            .map(|(reader, writer)| reader.reads(writer, Policy::Strict).is_empty());
        assert_eq!(
            verdicts,
            [backward, forward, true, true],
            "{old_text} to {new_text}"
        );
    }
}

#[test]
fn findings_name_each_field_also_inside_a_union_and_a_reference() {
    let order = record("{'name':'to','type':['null','Address']},{'name':'id','type':'int'}");
    let with = |fields: &str| {
        let address = format!("{{'type':'record','name':'Address','fields':[{fields}]}}");
        parse(&order, &[&address], Strictness::New).unwrap()
    };
    let old = with("{'name':'zip','type':'string'}");
    let new = with("{'name':'zip','type':'int'},{'name':'city','type':'string'}");
    let findings: Vec<String> = new
        .reads(&old, Policy::Strict)
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(
        findings,
        [
            "/to/zip: the reader's int cannot read the writer's string (TYPE_MISMATCH)",
            "/to/city: the reader's field \"city\" has no default, and the writer lacks it \
             (READER_FIELD_MISSING_DEFAULT_VALUE)",
        ]
    );
}

#[test]
fn a_record_does_not_fit_if_the_record_that_it_leads_back_to_fails() {
    let node = |value: &str| {
        let link = "{'type':'record','name':'Link','fields':[{'name':'to','type':['null','Node']}]}";
        format!(
            "{{'type':'record','name':'a.Node','fields':[{{'name':'link','type':{link}}},\
             {{'name':'value','type':'{value}'}}]}}"
        )
    };
    let with = |first: &str| {
        schema(&record(&format!(
            "{{'name':'x','type':{first}}},{{'name':'y','type':'a.Link'}}"
        )))
    };
    // `b.Node` reads the field x after `a.Node` has failed. The field y has no such way out.
    let reader = with(&format!(
        "[{},{{'type':'record','name':'b.Node','fields':[]}}]",
        node("int")
    ));
    let findings = reader.reads(&with(&node("string")), Policy::Strict);
    let paths: Vec<_> = findings.iter().map(|finding| &finding.path).collect();
    assert_eq!(paths, ["/y/to"]);
    assert_eq!(reader.reads(&with(&node("int")), Policy::Strict), []);
}

#[test]
fn another_format_never_fits() {
    let other = crate::Schema::parse(crate::Format::Json, "{}", &[], Strictness::New).unwrap();
    assert_eq!(other.reads(&schema(LIST), Policy::Lenient).len(), 1);
}
