//! Addresses of pages. They are relative, so a proxy may add a prefix. Names stand in the query: `..` is a valid group id.

use std::fmt::{self, Display};

use maud::{Html, Output, ToHtml, html};

use crate::fields::ENCODED;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    path: &'static str,
    query: Vec<(String, String)>,
}

impl Link {
    pub fn to(path: &'static str) -> Link {
        Link {
            path,
            query: Vec::new(),
        }
    }

    pub fn topic(name: &str) -> Link {
        Link::to("topic").with("name", name)
    }

    pub fn records(topic: &str) -> Link {
        Link::to("records").with("topic", topic)
    }

    pub fn group(name: &str) -> Link {
        Link::to("group").with("name", name)
    }

    pub fn mirror(link: &str) -> Link {
        Link::to("mirror").with("name", link)
    }

    pub fn subject(name: &str) -> Link {
        Link::to("subject").with("name", name)
    }

    pub fn path(&self) -> &'static str {
        self.path
    }

    /// Sets a field, in place of its earlier values.
    pub fn with(self, name: &str, value: impl Display) -> Link {
        self.without(name).and(name, value)
    }

    /// Adds one more value of a field.
    pub fn and(mut self, name: &str, value: impl Display) -> Link {
        self.query.push((name.to_owned(), value.to_string()));
        self
    }

    pub fn without(mut self, name: &str) -> Link {
        self.query.retain(|(field, _)| field != name);
        self
    }

    /// The query as hidden fields, for a form whose method is GET.
    pub fn hidden_fields(&self) -> Html {
        let is_fragile = |value: &str| value.is_empty() || value.contains(char::is_control);
        let encoded = |name: &str, value: &str| {
            let mut query = form_urlencoded::Serializer::new(String::new());
            query.append_pair(name, value).finish()
        };
        html! {
            @for (name, value) in &self.query {
                @if is_fragile(value) {
                    input type="hidden" name=(ENCODED) value=(encoded(name, value));
                } @else {
                    input type="hidden" name=(name) value=(value);
                }
            }
        }
    }
}

impl Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.path.is_empty() { "./" } else { self.path })?;
        if self.query.is_empty() {
            return Ok(());
        }
        let mut query = form_urlencoded::Serializer::new(String::new());
        write!(f, "?{}", query.extend_pairs(&self.query).finish())
    }
}

impl ToHtml for Link {
    fn append_html_to(&self, output: &mut Output) {
        output.push(format_args!("{self}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::Fields;

    /// Breaks in production: the link of a group leads to another group, or out of the console.
    #[test]
    fn a_link_carries_any_name() {
        for name in ["..", "a&name=b", "a+b c#d", "\"><i>\n", "%41", "注文"] {
            let address = Link::group(name).to_string();
            let query = address.strip_prefix("group?").expect("the page of a group");
            assert_eq!(Fields::decode(query.as_bytes()).all("name"), [name]);
        }
    }
}
