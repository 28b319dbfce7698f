//! The versions of JSON Schema.

use crate::value::Value;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Draft {
    V4,
    V6,
    V7,
    V2019,
    V2020,
}

impl Draft {
    /// The draft that a document names in `$schema`, if it is known.
    pub fn of(document: &Value) -> Option<Draft> {
        Draft::from_url(document.get("$schema")?.as_str()?.trim_end_matches('#'))
    }

    /// The draft whose meta-schema has this URL.
    pub fn from_url(url: &str) -> Option<Draft> {
        let url = url
            .strip_prefix("http://")
            .or_else(|| url.strip_prefix("https://"))?;
        match url.strip_prefix("json-schema.org/")? {
            "draft-04/schema" | "schema" => Some(Draft::V4),
            "draft-06/schema" => Some(Draft::V6),
            "draft-07/schema" => Some(Draft::V7),
            "draft/2019-09/schema" => Some(Draft::V2019),
            "draft/2020-12/schema" => Some(Draft::V2020),
            _ => None,
        }
    }

    pub fn id_keyword(self) -> &'static str {
        if self == Draft::V4 { "id" } else { "$id" }
    }

    /// Whether the draft has this keyword. A draft ignores the keywords of the others.
    pub fn knows(self, keyword: &str) -> bool {
        match keyword {
            "const" | "contains" | "propertyNames" => self >= Draft::V6,
            "if" | "then" | "else" => self >= Draft::V7,
            // Later drafts have `format` only as an annotation.
            "dependencies" | "format" => self <= Draft::V7,
            "dependentRequired"
            | "dependentSchemas"
            | "minContains"
            | "maxContains"
            | "prefixItems"
            | "unevaluatedItems"
            | "unevaluatedProperties"
            | "$dynamicRef"
            | "$recursiveRef" => self >= Draft::V2019,
            "additionalItems" => self <= Draft::V2019,
            _ => true,
        }
    }
}
