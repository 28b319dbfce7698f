//! Prints a schema as Confluent's server stores it. The text is the schema's identity: a schema that was taken
//! over keeps its id and its guid only if every byte is the same.

use super::logical::Logical;
use super::name::Name;
use super::types::{Field, Kind, Named, Properties, Type, TypeId, Types};
use crate::value::{Number, Value, write_string};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    Stored,
    /// Like `Stored`, but sorts aliases, properties and the members of their values. Docs and defaults stay.
    Normalized,
}

/// Types before `first_own` come from references and are printed as names.
pub(super) fn print(types: &Types, root: TypeId, first_own: TypeId, style: Style) -> String {
    let is_defined = (0..types.all.len()).map(|index| index < first_own.0).collect();
    let mut printer = Printer {
        types,
        style,
        is_defined,
        out: String::new(),
    };
    printer.any(root, "");
    printer.out
}

/// Defines every type at its first use, also those from references. `None` if that nests too deep to be printed.
pub(super) fn print_resolved(types: &Types, root: TypeId) -> Option<String> {
    print_if_shallow(types, root, TypeId(0))
}

/// Like [`print()`], for types whose first uses may nest far deeper than their texts did.
pub(super) fn print_if_shallow(types: &Types, root: TypeId, first_own: TypeId) -> Option<String> {
    // This walk has the printer's order.
    const MAX_DEPTH: usize = 256;
    let mut is_seen = Vec::from_iter((0..types.all.len()).map(|index| index < first_own.0));
    let mut rest = vec![(root, 0)];
    while let Some((id, depth)) = rest.pop() {
        if depth > MAX_DEPTH {
            return None;
        }
        let below = |part: &TypeId| (*part, depth + 1);
        match &types[id].kind {
            Kind::Array(part) | Kind::Map(part) => rest.push(below(part)),
            Kind::Union(union) => rest.extend(union.branches.iter().rev().map(below)),
            Kind::Record(_, record) if !std::mem::replace(&mut is_seen[id.0], true) => {
                rest.extend(record.fields.iter().rev().map(|field| below(&field.type_id)));
            }
            _ => {}
        }
    }
    Some(print(types, root, first_own, Style::Stored))
}

/// A type is defined at its first use. The recursion is as deep as the parsed text, or [`print_if_shallow`] has checked it.
struct Printer<'a> {
    types: &'a Types,
    style: Style,
    is_defined: Vec<bool>,
    out: String,
}

impl Printer<'_> {
    fn any(&mut self, id: TypeId, namespace: &str) {
        let printed = &self.types[id];
        let named = printed.kind.named();
        match (&printed.kind, named) {
            (_, Some(named)) if self.is_defined[id.0] => return self.reference(&named.name, namespace),
            (Kind::Union(union), _) => {
                self.out.push('[');
                for branch in &union.branches {
                    self.separate();
                    self.any(*branch, namespace);
                }
                return self.out.push(']');
            }
            (Kind::Array(_) | Kind::Map(_), _) | (_, Some(_)) => {}
            (primitive, None) if printed.properties.is_empty() => {
                return write_string(primitive.keyword(), &mut self.out);
            }
            _ => {}
        }
        self.is_defined[id.0] = true;
        self.out.push('{');
        let is_error = matches!(&printed.kind, Kind::Record(_, record) if record.is_error);
        let keyword = if is_error && self.style == Style::Stored {
            "error"
        } else {
            printed.kind.keyword()
        };
        self.text("type", Some(keyword));
        if let Some(Named { name, doc, .. }) = named {
            self.text("name", Some(name.simple()));
            self.text(
                "namespace",
                Some(name.namespace()).filter(|own| *own != namespace),
            );
            self.text(
                "doc",
                doc.as_deref()
                    .filter(|doc| self.style == Style::Stored || !doc.is_empty()),
            );
        }
        self.parts(printed, namespace);
        self.properties(&printed.properties, printed.logical);
        if let Some(named) = named {
            self.aliases(&named.aliases, named.name.namespace());
        }
        self.out.push('}');
    }

    fn parts(&mut self, printed: &Type, namespace: &str) {
        match &printed.kind {
            Kind::Array(items) => self.key("items").any(*items, namespace),
            Kind::Map(values) => self.key("values").any(*values, namespace),
            Kind::Fixed(_, size) => self.key("size").out.push_str(&size.to_string()),
            Kind::Enum(_, symbols) => {
                self.key("symbols").strings(&symbols.symbols);
                self.text("default", symbols.default.as_deref());
            }
            Kind::Record(named, record) => {
                self.key("fields").out.push('[');
                for field in &record.fields {
                    self.separate();
                    self.field(field, named.name.namespace());
                }
                self.out.push(']');
            }
            _ => {}
        }
    }

    fn reference(&mut self, name: &Name, namespace: &str) {
        // Java never prints the leading dot. It stays only where the name would mean another type without it.
        let is_hidden = || {
            self.types
                .by_name
                .contains_key(&Name::resolve(&name.0, namespace).0)
        };
        if name.namespace().is_empty() && !is_hidden() {
            write_string(&name.0, &mut self.out);
        } else {
            write_string(&name.relative_to(namespace), &mut self.out);
        }
    }

    fn field(&mut self, field: &Field, namespace: &str) {
        self.out.push('{');
        self.text("name", Some(&field.name));
        self.key("type").any(field.type_id, namespace);
        self.text("doc", field.doc.as_deref());
        if let Some(default) = &field.default {
            let typed = (self.style == Style::Normalized).then_some(field.type_id);
            self.key("default").value(default, typed);
        }
        self.text("order", field.order);
        self.aliases(&field.aliases, "");
        self.properties(&field.properties, None);
        self.out.push('}');
    }

    fn aliases(&mut self, aliases: &[String], namespace: &str) {
        let mut aliases = aliases.to_vec();
        if self.style == Style::Normalized {
            aliases.sort_by_key(|alias| Name::resolve(alias, namespace).0);
        }
        if !aliases.is_empty() {
            self.key("aliases").strings(&aliases);
        }
    }

    fn properties(&mut self, properties: &Properties, logical: Option<Logical>) {
        let first: &[&str] = match logical {
            Some(Logical::Decimal(decimal)) if decimal.scale > 0 => &["logicalType", "precision", "scale"],
            Some(Logical::Decimal(_)) => &["logicalType", "precision"],
            Some(_) => &["logicalType"],
            None => &[],
        };
        let mut properties: Vec<_> = properties.iter().collect();
        if self.style == Style::Normalized {
            properties.sort_by_key(|(name, _)| (!first.contains(&name.as_str()), name));
        }
        for (name, value) in properties {
            self.key(name).value(value, None);
        }
    }

    /// With `typed`, an integer in the place of a float gets a fraction.
    fn value(&mut self, value: &Value, typed: Option<TypeId>) {
        let types = self.types;
        let mut kind = typed.map(|id| &types[id].kind);
        if let Some(Kind::Union(union)) = kind {
            kind = union.branches.first().map(|first| &types[*first].kind);
        }
        let part = |name: &str| match kind? {
            Kind::Array(part) | Kind::Map(part) => Some(*part),
            Kind::Record(_, record) => record.field(name).map(|field| field.type_id),
            _ => None,
        };
        match value {
            Value::Number(number)
                if !number.is_integer() || matches!(kind, Some(Kind::Float | Kind::Double)) =>
            {
                self.out.push_str(&java_double(number));
            }
            Value::Array(items) => {
                self.out.push('[');
                for item in items {
                    self.separate();
                    self.value(item, part(""));
                }
                self.out.push(']');
            }
            Value::Object(object) => {
                let members: Vec<_> = match self.style {
                    Style::Stored => object.iter().collect(),
                    Style::Normalized => object.iter_sorted().collect(),
                };
                self.out.push('{');
                for (name, member) in members {
                    self.key(name).value(member, part(name));
                }
                self.out.push('}');
            }
            _ => value.write(&mut self.out),
        }
    }

    fn strings(&mut self, strings: &[String]) {
        self.out.push('[');
        for string in strings {
            self.separate();
            write_string(string, &mut self.out);
        }
        self.out.push(']');
    }

    fn text(&mut self, name: &str, text: Option<&str>) {
        if let Some(text) = text {
            write_string(text, &mut self.key(name).out);
        }
    }

    fn key(&mut self, name: &str) -> &mut Self {
        self.separate();
        write_string(name, &mut self.out);
        self.out.push(':');
        self
    }

    fn separate(&mut self) {
        if !self.out.ends_with(['[', '{']) {
            self.out.push(',');
        }
    }
}

/// The spelling of Java's `Double.toString`: `1.5`, `1000.0`, `1.0E7`.
fn java_double(number: &Number) -> String {
    let double = number.as_f64();
    if double == 0.0 || (1e-3..1e7).contains(&double.abs()) {
        return format!("{double:?}");
    }
    match format!("{double:e}").split_once('e') {
        Some((digits, exponent)) if digits.contains('.') => format!("{digits}E{exponent}"),
        Some((digit, exponent)) => format!("{digit}.0E{exponent}"),
        None => number.as_str().to_owned(),
    }
}
