//! Turns the JSON of a schema into types. The recursion follows the JSON, whose depth is limited.

use std::collections::{BTreeMap, BTreeSet};

use super::logical::Logical;
use super::name::{self, Name};
use super::path::{Path, shown};
use super::types::{Enum, Field, Kind, Named, Properties, Record, Type, TypeId, Types, Union};
use crate::value::Value;
use crate::{SchemaError, Strictness};

/// Java drops these members from any type that has no use for them.
const TYPE_MEMBERS: &[&str] = &[
    "type",
    "name",
    "namespace",
    "doc",
    "aliases",
    "fields",
    "symbols",
    "size",
    "items",
    "values",
];
const FIELD_MEMBERS: &[&str] = &["name", "type", "doc", "default", "order", "aliases"];
/// Names that wait for their definitions at one time. Each keeps a message, which can be far longer than the name.
const UNDEFINED_MAX: usize = 10_000;

pub(super) struct Parser<'a> {
    pub types: Types,
    /// The JSON of each named type.
    definitions: BTreeMap<TypeId, &'a Value>,
    /// The types that are used and not yet defined, each with the error for its first use. A record without fields stands in.
    undefined: BTreeMap<TypeId, SchemaError>,
    /// Whether the last document has used a name before its definition.
    pub has_forward_names: bool,
    /// The path to the current field. After an error, it leads to the faulty field.
    path: Path<'a>,
    strictness: Strictness,
}

impl<'a> Parser<'a> {
    pub fn new() -> Self {
        let (types, definitions, undefined, path) = Default::default();
        Self {
            types,
            definitions,
            undefined,
            has_forward_names: false,
            path,
            strictness: Strictness::New,
        }
    }

    /// Parses one schema, which may use the names of earlier ones.
    pub fn document(&mut self, json: &'a Value, strictness: Strictness) -> Result<TypeId, SchemaError> {
        self.strictness = strictness;
        self.has_forward_names = false;
        let first = self.types.next_id();
        let root = self.any(json, "");
        let root = root.map_err(|reason| SchemaError(self.path.locate(&reason)))?;
        if let Some((_, error)) = self.undefined.pop_first() {
            return Err(error);
        }
        self.count_shapes(first);
        Ok(root)
    }

    /// The shape of a branch is known only when all names are defined.
    fn count_shapes(&mut self, first: TypeId) {
        for index in first.0..self.types.all.len() {
            let Kind::Union(union) = &self.types.all[index].kind else {
                continue;
            };
            let mut counts = union.shape_counts;
            for branch in &union.branches {
                counts[self.types[*branch].shape() as usize] += 1;
            }
            if let Kind::Union(union) = &mut self.types.all[index].kind {
                union.shape_counts = counts;
            }
        }
    }

    fn any(&mut self, json: &'a Value, namespace: &str) -> Result<TypeId, String> {
        let keyword = match json {
            Value::String(keyword) => keyword,
            Value::Object(_) => text(json, "type")?,
            Value::Array(branches) => return self.union(branches, namespace),
            _ => {
                return Err(format!(
                    "expected a type (a name, an object or a union), found {}",
                    json.kind()
                ));
            }
        };
        let kind = match (keyword, json) {
            ("record" | "error" | "enum" | "fixed", Value::Object(_)) => {
                return self.named(json, keyword, namespace);
            }
            ("array", Value::Object(_)) => Kind::Array(self.any(member(json, "items")?, namespace)?),
            ("map", Value::Object(_)) => Kind::Map(self.any(member(json, "values")?, namespace)?),
            _ => match Kind::primitive(keyword) {
                Some(kind) => kind,
                None => return self.look_up(keyword, namespace),
            },
        };
        Ok(self.add(kind, json))
    }

    fn add(&mut self, kind: Kind, json: &Value) -> TypeId {
        let mut properties = properties(json, TYPE_MEMBERS);
        if matches!(kind, Kind::Enum(..)) {
            properties.retain(|(name, _)| name != "default");
        }
        let id = self.types.next_id();
        self.types.all.push(Type {
            logical: Logical::of(json, &kind),
            kind,
            properties,
        });
        id
    }

    /// As in Java, a name without a dot falls back to a type without a namespace only if that one is defined already.
    fn look_up(&mut self, written: &str, namespace: &str) -> Result<TypeId, String> {
        let name = Name::resolve(written, namespace);
        let [own, plain] = [&*name.0, written].map(|name| self.types.by_name.get(name).copied());
        let mut defined = own
            .into_iter()
            .chain(plain)
            .filter(|id| !self.undefined.contains_key(id));
        if let Some(id) = defined.next().or(own) {
            return Ok(id);
        }
        name::check_length(&name.0)?;
        let reason = format!(
            "unknown type \"{}\": define it, or add a reference",
            shown(&name.0)
        );
        if self.undefined.len() == UNDEFINED_MAX {
            return Err(reason);
        }
        let named = Box::new(Named {
            name: name.clone(),
            doc: None,
            aliases: Vec::new(),
        });
        let id = self.add(Kind::Record(named, Box::default()), &Value::Null);
        self.types.by_name.insert(name.0, id);
        self.undefined.insert(id, SchemaError(self.path.locate(&reason)));
        self.has_forward_names = true;
        Ok(id)
    }

    fn union(&mut self, branches: &'a [Value], namespace: &str) -> Result<TypeId, String> {
        let mut union = Union::default();
        for json in branches {
            if json.as_array().is_some() {
                return Err("a union cannot contain a union".to_owned());
            }
            let branch = self.any(json, namespace)?;
            let label = self.types[branch].kind.label();
            if union
                .positions
                .insert(label.clone(), union.branches.len())
                .is_some()
            {
                return Err(format!("the union has \"{}\" twice", shown(&label)));
            }
            union.branches.push(branch);
        }
        Ok(self.add(Kind::Union(Box::new(union)), &Value::Null))
    }

    fn named(&mut self, json: &'a Value, keyword: &str, enclosing: &str) -> Result<TypeId, String> {
        let namespace = json.get("namespace").and_then(Value::as_str).unwrap_or(enclosing);
        let name = Name::resolve(text(json, "name")?, namespace);
        name.check(self.strictness)?;
        let known = self.types.by_name.get(&name.0).copied();
        let stand_in = known.filter(|id| self.undefined.remove(id).is_some());
        if let (Some(known), None) = (&known, stand_in) {
            // Two references may each bring their own copy of a shared type.
            if self.definitions.get(known) == Some(&json) {
                return Ok(*known);
            }
            return Err(format!(
                "the type \"{}\" has two different definitions",
                shown(&name.0)
            ));
        }
        let relative = |alias: &str| Name::resolve(alias, name.namespace()).relative_to(name.namespace());
        let named = Box::new(Named {
            name: name.clone(),
            doc: doc(json),
            aliases: aliases(json, &relative)?,
        });
        let kind = match keyword {
            "enum" => Kind::Enum(named, Box::new(self.symbols(json)?)),
            "fixed" => Kind::Fixed(named, size(json)?),
            _ => Kind::Record(named, Box::default()),
        };
        // The name is known before the fields are, because a field may refer to its record.
        let mut id = self.add(kind, json);
        if let Some(stand_in) = stand_in {
            self.types.all.swap_remove(stand_in.0);
            id = stand_in;
        }
        self.types.by_name.insert(name.0.clone(), id);
        self.definitions.insert(id, json);
        if matches!(keyword, "record" | "error") {
            let parsed = Record {
                is_error: keyword == "error",
                ..self.fields(json, name.namespace())?
            };
            if let Kind::Record(_, record) = &mut self.types.all[id.0].kind {
                **record = parsed;
            }
        }
        Ok(id)
    }

    fn fields(&mut self, json: &'a Value, namespace: &str) -> Result<Record, String> {
        let mut record = Record::default();
        for field in list(json, "fields")? {
            let name = text(field, "name").map_err(|why| format!("{why} in a field"))?;
            self.path.push(name);
            name::check_simple(name, self.strictness)?;
            if record
                .positions
                .insert(name.to_owned(), record.fields.len())
                .is_some()
            {
                return Err("the record has two fields with this name".to_owned());
            }
            let type_id = self.any(member(field, "type")?, namespace)?;
            record.fields.push(Field {
                name: name.to_owned(),
                type_id,
                doc: doc(field),
                default: field
                    .get("default")
                    .map(|value| default(value, &self.types[type_id].kind)),
                order: order(field)?,
                aliases: aliases(field, &str::to_owned)?,
                properties: properties(field, FIELD_MEMBERS),
            });
            self.path.pop();
        }
        Ok(record)
    }

    fn symbols(&self, json: &Value) -> Result<Enum, String> {
        let (mut symbols, mut positions) = (Vec::new(), BTreeMap::new());
        for symbol in list(json, "symbols")? {
            let symbol = symbol.as_str().ok_or("\"symbols\" must be an array of strings")?;
            name::check_simple(symbol, self.strictness)?;
            if positions.insert(symbol.to_owned(), symbols.len()).is_some() {
                return Err(format!("the enum has the symbol \"{}\" twice", shown(symbol)));
            }
            symbols.push(symbol.to_owned());
        }
        let default = json.get("default").and_then(Value::as_str);
        if let Some(unknown) = default.filter(|default| !positions.contains_key(*default)) {
            return Err(format!(
                "the enum's default \"{}\" is not one of its symbols",
                shown(unknown)
            ));
        }
        Ok(Enum {
            symbols,
            positions,
            default: default.map(str::to_owned),
        })
    }
}

fn member<'a>(json: &'a Value, name: &str) -> Result<&'a Value, String> {
    json.get(name).ok_or_else(|| format!("missing \"{name}\""))
}

fn text<'a>(json: &'a Value, name: &str) -> Result<&'a str, String> {
    let value = member(json, name)?;
    value
        .as_str()
        .ok_or_else(|| format!("expected a string for \"{name}\", found {}", value.kind()))
}

fn list<'a>(json: &'a Value, name: &str) -> Result<&'a [Value], String> {
    let value = member(json, name)?;
    value
        .as_array()
        .ok_or_else(|| format!("expected an array for \"{name}\", found {}", value.kind()))
}

fn doc(json: &Value) -> Option<String> {
    json.get("doc")?.as_str().map(str::to_owned)
}

fn size(json: &Value) -> Result<usize, String> {
    match member(json, "size")?.as_number().and_then(|size| size.as_i64()) {
        Some(size @ 0..=0x7fff_ffff) => Ok(size as usize),
        _ => Err(format!("\"size\" must be an integer from 0 to {}", i32::MAX)),
    }
}

/// Java turns the default `"1.5"` of a float or double into a number.
fn default(value: &Value, kind: &Kind) -> Value {
    match (value, kind) {
        (Value::String(text), Kind::Float | Kind::Double) => match text.parse::<f64>() {
            Ok(number) => Value::parse(&format!("{number:?}")).unwrap_or_else(|_| value.clone()),
            Err(_) => value.clone(),
        },
        _ => value.clone(),
    }
}

fn order(field: &Value) -> Result<Option<&'static str>, String> {
    if field.get("order").is_none() {
        return Ok(None);
    }
    match text(field, "order")?.to_ascii_lowercase().as_str() {
        "ascending" => Ok(None),
        "descending" => Ok(Some("descending")),
        "ignore" => Ok(Some("ignore")),
        _ => Err("\"order\" must be \"ascending\", \"descending\" or \"ignore\"".to_owned()),
    }
}

/// Each alias once. Any text is a valid alias, so that a schema can rename what had an invalid name.
fn aliases(json: &Value, spell: &dyn Fn(&str) -> String) -> Result<Vec<String>, String> {
    if json.get("aliases").is_none() {
        return Ok(Vec::new());
    }
    let (mut aliases, mut seen) = (Vec::new(), BTreeSet::new());
    for alias in list(json, "aliases")? {
        let alias = spell(alias.as_str().ok_or("\"aliases\" must be an array of strings")?);
        name::check_length(&alias)?;
        if seen.insert(alias.clone()) {
            aliases.push(alias);
        }
    }
    Ok(aliases)
}

fn properties(json: &Value, reserved: &[&str]) -> Properties {
    let members = json.as_object().into_iter().flat_map(|object| object.iter());
    let own = members.filter(|(name, _)| !reserved.contains(name));
    own.map(|(name, value)| (name.to_owned(), value.clone()))
        .collect()
}
