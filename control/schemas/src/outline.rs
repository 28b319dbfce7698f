//! The names in the text of a schema. Unlike [`Schema::parse`](crate::Schema::parse), this needs no references, and checks nothing.

use crate::Format;
use crate::protobuf::tokens;
use crate::value::Value;

/// Whether serializers can call a record of this schema `name`: Avro's full name, JSON Schema's `title`, or the full name of any
/// Protobuf message. The strategies `RecordNameStrategy` and `TopicRecordNameStrategy` put that name into the subject.
pub fn has_record_name(format: Format, text: &str, name: &str) -> bool {
    let simple = name.rsplit('.').next().unwrap_or(name);
    match format {
        // Most subjects are no record names, and need no parsing.
        _ if simple.is_empty() || (simple.is_ascii() && !text.contains(simple)) => false,
        Format::Avro => Value::parse(text).is_ok_and(|root| {
            let types = root.as_array().unwrap_or(std::slice::from_ref(&root));
            types.iter().any(|one| avro_name(one).as_deref() == Some(name))
        }),
        Format::Json => {
            Value::parse(text).is_ok_and(|root| root.get("title").and_then(Value::as_str) == Some(name))
        }
        Format::Protobuf => has_message(text, name),
    }
}

/// The paths that a `.proto` file imports. Public imports come last, as in the references of Confluent's serializer for Java.
pub fn imports(proto: &str) -> Vec<&str> {
    let (mut plain, mut public) = (Vec::new(), Vec::new());
    for_each_statement(proto, |depth, words| match (depth, words) {
        (0, ["import", "public", path]) => public.extend(unquoted(path)),
        (0, ["import", path] | ["import", _, path]) => plain.extend(unquoted(path)),
        _ => {}
    });
    plain.append(&mut public);
    plain
}

fn avro_name(definition: &Value) -> Option<String> {
    let name = definition.get("name").unwrap_or(definition).as_str()?;
    Some(match definition.get("namespace").and_then(Value::as_str) {
        Some(namespace) if !namespace.is_empty() && !name.contains('.') => format!("{namespace}.{name}"),
        _ => name.to_owned(),
    })
}

fn has_message(proto: &str, name: &str) -> bool {
    let mut inside_package = Some(name);
    for_each_statement(proto, |depth, words| {
        if let (0, ["package", package]) = (depth, words) {
            inside_package = name.strip_prefix(package).and_then(|rest| rest.strip_prefix('.'));
        }
    });
    let Some(path) = inside_package.map(|rest| Vec::from_iter(rest.split('.'))) else {
        return false;
    };
    // The number of open messages that agree with the start of the path.
    let (mut matched, mut is_found) = (0, false);
    for_each_statement(proto, |depth, words| {
        matched = depth.min(matched);
        if matched == depth && path.get(depth).is_some_and(|part| words == ["message", *part]) {
            matched += 1;
            is_found |= matched == path.len();
        }
    });
    is_found
}

/// Shows the first tokens before each `;` and `{`, with the number of braces around them.
fn for_each_statement<'a>(proto: &'a str, mut visit: impl FnMut(usize, &[&'a str])) {
    const WORDS_MAX: usize = 4;
    let (mut depth, mut words) = (0_usize, Vec::new());
    for token in tokens(proto) {
        match token {
            ";" | "{" => {
                visit(depth, &words);
                depth += usize::from(token == "{");
                words.clear();
            }
            "}" => {
                depth = depth.saturating_sub(1);
                words.clear();
            }
            _ if words.len() == WORDS_MAX => {}
            _ => words.push(token),
        }
    }
}

fn unquoted(token: &str) -> Option<&str> {
    token.strip_prefix(['"', '\''])?.strip_suffix(['"', '\''])
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHOP: &str = r#"
        syntax = "proto3"; // import "comment.proto";
        # It's a comment, too.
        import public 'public.proto'; /* import "block.proto"; */
        import /* between */ "a/b.proto" ;import weak"weak.proto";
        option note = "\"; import \"string.proto\"; message Quoted {";
        message Order { option (o) = { import: "option.proto" }; message Line { string import = 1; } enum State { NEW = 0; } }
        message Paid {}
        package com.shop;
    "#;

    /// Breaks in production: a commented import is looked for, or a serializer's references have another order.
    #[test]
    fn only_import_statements_count() {
        assert_eq!(imports(SHOP), ["a/b.proto", "weak.proto", "public.proto"]);
        for cut in ["import \"a", "import \"a\\", "/* é", "}} import", "\""] {
            assert_eq!(imports(cut), [""; 0]);
        }
    }

    #[test]
    fn each_format_names_its_records_as_its_serializers_do() {
        let avro = r#"{"type":"record","name":"Paid","namespace":"com.shop","fields":[{"name":"Line","type":"int"}]}"#;
        for (format, text, names, others) in [
            (
                Format::Avro,
                avro,
                &["com.shop.Paid"][..],
                &["Paid", "shop.Paid", "Line", ""][..],
            ),
            (
                Format::Avro,
                r#"["a.B",{"name":"c.D","namespace":"e"}]"#,
                &["a.B", "c.D"],
                &["e.c.D"],
            ),
            (
                Format::Json,
                r#"{"title":"Paid order"}"#,
                &["Paid order"],
                &["Paid"],
            ),
            (
                Format::Protobuf,
                SHOP,
                &["com.shop.Order", "com.shop.Order.Line", "com.shop.Paid"],
                &[
                    "Order",
                    "com.shop.Line",
                    "com.shop.Order.State",
                    "com.shop.Order.Paid",
                    "com.shop.Quoted",
                ],
            ),
        ] {
            for name in names.iter().chain(others) {
                assert_eq!(
                    has_record_name(format, text, name),
                    names.contains(name),
                    "{name}"
                );
            }
        }
    }
}
