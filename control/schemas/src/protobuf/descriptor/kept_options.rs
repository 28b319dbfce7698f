//! The options of a descriptor that Confluent's registry prints, in its order. It drops all others, and so all custom ones but its own.

use std::collections::BTreeMap;

use self::Shape::{Each, Enum, Flag, Message, Number, Text};
use crate::protobuf::limits::Budget;
use crate::protobuf::tree::{Literal, Name, Owner, Setting};
use crate::protobuf::wire::Parts;

/// The number, the name and the type of an option, or of a field in its value.
type Kept = (u32, &'static str, Shape);

enum Shape {
    Flag,
    Number,
    Text,
    /// The values, each as `NAME=number`.
    Enum(&'static str),
    Message(&'static [Kept]),
    /// A repeated option is printed once for each value.
    Each(&'static Shape),
}

/// The memory of a value in the tree, and of its copy under `normalize`.
const VALUE_COST: usize = 256;
/// The number of the extensions in `confluent/meta.proto`.
const META: u32 = 1088;

pub(super) fn read(owner: Owner, encoded: Vec<u8>, budget: &mut Budget) -> Result<Vec<Setting>, String> {
    if encoded.is_empty() {
        return Ok(Vec::new());
    }
    let (kept, meta_name) = match owner {
        Owner::File => (FILE, Some("confluent.file_meta")),
        Owner::Message => (MESSAGE, Some("confluent.message_meta")),
        Owner::Field => (FIELD, Some("confluent.field_meta")),
        Owner::Enum => (ENUM, Some("confluent.enum_meta")),
        Owner::EnumValue => (ENUM_VALUE, Some("confluent.enum_value_meta")),
        Owner::Oneof => (ONEOF, None),
        Owner::ExtensionRange => (EXTENSION_RANGE, None),
        Owner::Service => (SERVICE, None),
        Owner::Method => (METHOD, None),
    };
    budget.spend(size_of::<Setting>() + 2 * encoded.len())?;
    let parts = Parts::new(&encoded)?;
    let mut settings = vec![Setting::standard("", Literal::Encoded(encoded.as_slice().into()))];
    settings.extend(
        entries(parts, kept, budget)?
            .into_iter()
            .map(|(name, value)| Setting {
                name,
                is_custom: false,
                value,
            }),
    );
    if let Some(name) = meta_name {
        let entries = meta(Parts::new(&parts.merged(META))?, budget)?;
        if !entries.is_empty() {
            settings.push(Setting {
                name: name.into(),
                is_custom: true,
                value: Literal::Message(entries),
            });
        }
    }
    settings.shrink_to_fit();
    Ok(settings)
}

fn entries(parts: Parts<'_>, kept: &[Kept], budget: &mut Budget) -> Result<Vec<(Name, Literal)>, String> {
    let mut found = Vec::new();
    for &(number, name, ref shape) in kept {
        let mut add = |value: Literal, budget: &mut Budget| {
            budget
                .spend(VALUE_COST)
                .map(|()| found.push((name.into(), value)))
        };
        let word = |word: String| Literal::Word(word.into());
        let value = match shape {
            Flag => parts.varint(number).map(|value| word((value != 0).to_string())),
            Number => parts.varint(number).map(|value| word((value as i32).to_string())),
            Text => parts.text(number).map(|text| Literal::text(&text)),
            Enum(values) => parts.varint(number).and_then(|value| enum_value(values, value)),
            Message(_) if parts.all_bytes(number).next().is_none() => None,
            Message(fields) => Some(Literal::Message(entries(
                Parts::new(&parts.merged(number))?,
                fields,
                budget,
            )?)),
            Each(Message(fields)) => {
                for bytes in parts.all_bytes(number) {
                    add(
                        Literal::Message(entries(Parts::new(bytes)?, fields, budget)?),
                        budget,
                    )?;
                }
                None
            }
            Each(Enum(values)) => {
                parts
                    .varints(number)
                    .filter_map(|value| enum_value(values, value))
                    .try_for_each(|value| add(value, budget))?;
                None
            }
            Each(_) => None,
        };
        value.into_iter().try_for_each(|value| add(value, budget))?;
    }
    Ok(found)
}

fn enum_value(values: &str, number: u64) -> Option<Literal> {
    let mut values = values
        .split_whitespace()
        .filter_map(|value| value.split_once('='));
    values
        .find(|value| value.1.parse() == Ok(number))
        .map(|value| Literal::Word(value.0.into()))
}

/// The fields of a `confluent.Meta` that are not empty.
fn meta(parts: Parts<'_>, budget: &mut Budget) -> Result<Vec<(Name, Literal)>, String> {
    let is_filled =
        |(_, value): &(Name, Literal)| value.as_str() != Some("") && *value != Literal::List(Vec::new());
    let (mut params, mut positions) = (Vec::new(), BTreeMap::new());
    for bytes in parts.all_bytes(2) {
        budget.spend(2 * VALUE_COST)?;
        let entry = Parts::new(bytes)?;
        let [key, value] = [1, 2].map(|number| entry.text(number).unwrap_or_default());
        let mut pair = vec![
            ("key".into(), Literal::text(&key)),
            ("value".into(), Literal::text(&value)),
        ];
        // Confluent keeps the order in which its first versions printed the parameters of a decimal.
        if matches!(&*key, "precision" | "scale") {
            pair.reverse();
        }
        let position = *positions.entry(key).or_insert(params.len());
        match params.get_mut(position) {
            Some(earlier) => *earlier = Literal::Message(pair),
            None => params.push(Literal::Message(pair)),
        }
    }
    let (mut tags, mut rules) = (Vec::new(), Vec::new());
    for tag in parts.all_bytes(3) {
        budget.spend(VALUE_COST)?;
        tags.push(Literal::text(&String::from_utf8_lossy(tag)));
    }
    for bytes in parts.all_bytes(4) {
        let rule: Vec<_> = entries(Parts::new(bytes)?, RULE, budget)?
            .into_iter()
            .filter(is_filled)
            .collect();
        rules.extend((!rule.is_empty()).then_some(Literal::Message(rule)));
    }
    let mut found = entries(parts, &[(1, "doc", Text)], budget)?;
    found.extend(
        [("params", params), ("tags", tags), ("rules", rules)]
            .map(|(name, items)| (name.into(), Literal::List(items))),
    );
    found.retain(is_filled);
    found.shrink_to_fit();
    Ok(found)
}

const FILE: &[Kept] = &[
    (1, "java_package", Text),
    (8, "java_outer_classname", Text),
    (10, "java_multiple_files", Flag),
    (20, "java_generate_equals_and_hash", Flag),
    (27, "java_string_check_utf8", Flag),
    (9, "optimize_for", Enum("SPEED=1 CODE_SIZE=2 LITE_RUNTIME=3")),
    (11, "go_package", Text),
    (16, "cc_generic_services", Flag),
    (17, "java_generic_services", Flag),
    (18, "py_generic_services", Flag),
    (23, "deprecated", Flag),
    (31, "cc_enable_arenas", Flag),
    (36, "objc_class_prefix", Text),
    (37, "csharp_namespace", Text),
    (39, "swift_prefix", Text),
    (40, "php_class_prefix", Text),
    (41, "php_namespace", Text),
    (44, "php_metadata_namespace", Text),
    (45, "ruby_package", Text),
    (50, "features", FEATURES),
];
const MESSAGE: &[Kept] = &[
    (2, "no_standard_descriptor_accessor", Flag),
    (3, "deprecated", Flag),
    (7, "map_entry", Flag),
    (12, "features", FEATURES),
];
const FIELD: &[Kept] = &[
    (1, "ctype", Enum("STRING=0 CORD=1 STRING_PIECE=2")),
    (2, "packed", Flag),
    (6, "jstype", Enum("JS_NORMAL=0 JS_STRING=1 JS_NUMBER=2")),
    (3, "deprecated", Flag),
    (16, "debug_redact", Flag),
    (
        17,
        "retention",
        Enum("RETENTION_UNKNOWN=0 RETENTION_RUNTIME=1 RETENTION_SOURCE=2"),
    ),
    (19, "targets", Each(&TARGET)),
    (
        20,
        "edition_defaults",
        Each(&Message(&[(3, "edition", EDITION), (2, "value", Text)])),
    ),
    (21, "features", FEATURES),
    (22, "feature_support", FEATURE_SUPPORT),
];
const ONEOF: &[Kept] = &[(1, "features", FEATURES)];
const EXTENSION_RANGE: &[Kept] = &[
    (2, "declaration", Each(&DECLARATION)),
    (50, "features", FEATURES),
    (3, "verification", Enum("DECLARATION=0 UNVERIFIED=1")),
];
const ENUM: &[Kept] = &[
    (2, "allow_alias", Flag),
    (3, "deprecated", Flag),
    (7, "features", FEATURES),
];
const ENUM_VALUE: &[Kept] = &[
    (1, "deprecated", Flag),
    (3, "debug_redact", Flag),
    (2, "features", FEATURES),
    (4, "feature_support", FEATURE_SUPPORT),
];
const SERVICE: &[Kept] = &[(33, "deprecated", Flag), (34, "features", FEATURES)];
const METHOD: &[Kept] = &[
    (33, "deprecated", Flag),
    (
        34,
        "idempotency_level",
        Enum("IDEMPOTENCY_UNKNOWN=0 NO_SIDE_EFFECTS=1 IDEMPOTENT=2"),
    ),
    (35, "features", FEATURES),
];
const RULE: &[Kept] = &[
    (1, "name", Text),
    (2, "doc", Text),
    (3, "expr", Text),
    (4, "sql", Text),
];

const FEATURES: Shape = Message(&[
    (
        1,
        "field_presence",
        Enum("EXPLICIT=1 IMPLICIT=2 LEGACY_REQUIRED=3"),
    ),
    (2, "enum_type", Enum("OPEN=1 CLOSED=2")),
    (3, "repeated_field_encoding", Enum("PACKED=1 EXPANDED=2")),
    (4, "utf8_validation", Enum("VERIFY=2 NONE=3")),
    (5, "message_encoding", Enum("LENGTH_PREFIXED=1 DELIMITED=2")),
    (6, "json_format", Enum("ALLOW=1 LEGACY_BEST_EFFORT=2")),
]);
const FEATURE_SUPPORT: Shape = Message(&[
    (1, "edition_introduced", EDITION),
    (2, "edition_deprecated", EDITION),
    (3, "deprecation_warning", Text),
    (4, "edition_removed", EDITION),
]);
const DECLARATION: Shape = Message(&[
    (1, "number", Number),
    (2, "full_name", Text),
    (3, "type", Text),
    (5, "reserved", Flag),
    (6, "repeated", Flag),
]);
const EDITION: Shape = Enum(
    "EDITION_LEGACY=900 EDITION_PROTO2=998 EDITION_PROTO3=999 EDITION_2023=1000 EDITION_2024=1001
    EDITION_UNSTABLE=9999 EDITION_MAX=2147483647",
);
const TARGET: Shape = Enum(
    "TARGET_TYPE_UNKNOWN=0 TARGET_TYPE_FILE=1 TARGET_TYPE_EXTENSION_RANGE=2 TARGET_TYPE_MESSAGE=3
    TARGET_TYPE_FIELD=4 TARGET_TYPE_ONEOF=5 TARGET_TYPE_ENUM=6 TARGET_TYPE_ENUM_ENTRY=7
    TARGET_TYPE_SERVICE=8 TARGET_TYPE_METHOD=9",
);
