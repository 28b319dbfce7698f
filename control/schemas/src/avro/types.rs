//! The types of a schema and of its references, in one table. Types name each other by index, so a recursive
//! type needs no cycle of pointers, and dropping a schema needs no recursion.

use std::collections::BTreeMap;
use std::ops::Index;
use std::sync::Arc;

use super::logical::Logical;
use super::name::Name;
use super::path::shown;
use crate::value::Value;

#[derive(Default)]
pub(super) struct Types {
    /// In the order in which the texts first name them, except that unnamed types follow their parts.
    pub all: Vec<Type>,
    pub by_name: BTreeMap<Arc<str>, TypeId>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TypeId(pub usize);

pub(super) struct Type {
    pub kind: Kind,
    pub logical: Option<Logical>,
    pub properties: Properties,
}

/// The members to which Avro gives no meaning, and those of a logical type, in the order of the text.
pub(super) type Properties = Vec<(String, Value)>;

pub(super) enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(TypeId),
    Map(TypeId),
    Union(Box<Union>),
    Record(Box<Named>, Box<Record>),
    Enum(Box<Named>, Box<Enum>),
    /// A fixed type, with its size in bytes.
    Fixed(Box<Named>, usize),
}

pub(super) struct Named {
    pub name: Name,
    pub doc: Option<String>,
    /// Relative to the namespace of `name`.
    pub aliases: Vec<String>,
}

#[derive(Default)]
pub(super) struct Record {
    /// Declared as `error`, which is a record in all but its keyword.
    pub is_error: bool,
    pub fields: Vec<Field>,
    pub positions: BTreeMap<String, usize>,
}

pub(super) struct Field {
    pub name: String,
    pub type_id: TypeId,
    pub doc: Option<String>,
    pub default: Option<Value>,
    /// `None` means ascending.
    pub order: Option<&'static str>,
    pub aliases: Vec<String>,
    pub properties: Properties,
}

pub(super) struct Enum {
    pub symbols: Vec<String>,
    pub positions: BTreeMap<String, usize>,
    pub default: Option<String>,
}

#[derive(Default)]
pub(super) struct Union {
    pub branches: Vec<TypeId>,
    /// By [`Kind::label`].
    pub positions: BTreeMap<Arc<str>, usize>,
    /// The number of branches of each [`Shape`].
    pub shape_counts: [usize; 6],
}

/// The kind of JSON value that shows a type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Null,
    Boolean,
    Number,
    String,
    Array,
    Object,
}

impl Types {
    pub fn next_id(&self) -> TypeId {
        TypeId(self.all.len())
    }
}

impl Index<TypeId> for Types {
    type Output = Type;

    fn index(&self, id: TypeId) -> &Type {
        &self.all[id.0]
    }
}

impl Type {
    pub fn shape(&self) -> Shape {
        match (&self.kind, self.logical) {
            (_, Some(Logical::Decimal(_))) => Shape::Number,
            (_, Some(Logical::Temporal(_))) => Shape::String,
            (Kind::Null, _) => Shape::Null,
            (Kind::Boolean, _) => Shape::Boolean,
            (Kind::Int | Kind::Long | Kind::Float | Kind::Double, _) => Shape::Number,
            (Kind::Bytes | Kind::String | Kind::Enum(..) | Kind::Fixed(..), _) => Shape::String,
            (Kind::Array(_), _) => Shape::Array,
            (Kind::Map(_) | Kind::Record(..) | Kind::Union(_), _) => Shape::Object,
        }
    }
}

impl Kind {
    pub fn primitive(keyword: &str) -> Option<Self> {
        Some(match keyword {
            "null" => Self::Null,
            "boolean" => Self::Boolean,
            "int" => Self::Int,
            "long" => Self::Long,
            "float" => Self::Float,
            "double" => Self::Double,
            "bytes" => Self::Bytes,
            "string" => Self::String,
            _ => return None,
        })
    }

    pub fn keyword(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record(..) => "record",
            Self::Enum(..) => "enum",
            Self::Fixed(..) => "fixed",
        }
    }

    pub fn named(&self) -> Option<&Named> {
        match self {
            Self::Record(named, _) | Self::Enum(named, _) | Self::Fixed(named, _) => Some(named),
            _ => None,
        }
    }

    /// The name of a union's branch in Avro's JSON encoding. No two branches have the same.
    pub fn label(&self) -> Arc<str> {
        self.named()
            .map_or_else(|| self.keyword().into(), |named| named.name.0.clone())
    }

    /// For messages: `long`, `record shop.Order`, `union [null, string]`.
    pub fn describe(&self, types: &Types) -> String {
        const BRANCHES_SHOWN_MAX: usize = 8;
        if let Self::Union(union) = self {
            let first = union.branches.iter().take(BRANCHES_SHOWN_MAX);
            let labels: Vec<String> = first.map(|branch| shown(&types[*branch].kind.label())).collect();
            let more = if union.branches.len() > labels.len() {
                ", ..."
            } else {
                ""
            };
            return format!("union [{}{more}]", labels.join(", "));
        }
        match self.named() {
            Some(named) => format!("{} {}", self.keyword(), shown(&named.name.0)),
            None => self.keyword().to_owned(),
        }
    }
}

impl Record {
    pub fn field(&self, name: &str) -> Option<&Field> {
        self.positions.get(name).map(|position| &self.fields[*position])
    }
}

impl Shape {
    pub fn of(value: &Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Bool(_) => Self::Boolean,
            Value::Number(_) => Self::Number,
            Value::String(_) => Self::String,
            Value::Array(_) => Self::Array,
            Value::Object(_) => Self::Object,
        }
    }

    /// The shape of the value with which a JSON text begins.
    pub fn of_text(json: &str) -> Self {
        match json.as_bytes().first() {
            Some(b'n') => Self::Null,
            Some(b't' | b'f') => Self::Boolean,
            Some(b'"') => Self::String,
            Some(b'[') => Self::Array,
            Some(b'{') => Self::Object,
            _ => Self::Number,
        }
    }
}
