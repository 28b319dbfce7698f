//! Forms. A change is a button that opens a dialog; the browser does that without a script.

use std::fmt::Display;
use std::hash::{DefaultHasher, Hash, Hasher};

use maud::{Html, html};

use crate::link::Link;
use crate::visit::Visit;

/// A change that a page offers.
pub struct Action<'a> {
    label: &'a str,
    /// The route, with the names of the object in the query. A hidden field would not do: browsers change its line feeds.
    to: Link,
    class: &'static str,
    method: &'static str,
}

impl<'a> Action<'a> {
    pub fn new(label: &'a str, to: Link) -> Action<'a> {
        Action {
            label,
            to,
            class: "",
            method: "post",
        }
    }

    /// The main change of its page.
    pub fn primary(self) -> Action<'a> {
        Action {
            class: "primary",
            ..self
        }
    }

    /// A change that cannot be undone.
    pub fn destructive(self) -> Action<'a> {
        Action {
            class: "destructive",
            ..self
        }
    }

    /// The form leads to a page that shows what the change would do.
    pub fn previewed(self) -> Action<'a> {
        Action {
            method: "get",
            ..self
        }
    }

    /// The button and its dialog. Nothing for a user who may not change anything.
    pub fn dialog(&self, visit: &Visit, title: &str, fields: Html) -> Html {
        if !visit.rights.may_change {
            return html! {};
        }
        let mut hasher = DefaultHasher::new();
        (self.to.to_string(), title).hash(&mut hasher);
        let id = format!("dialog-{:x}", hasher.finish());
        let cancel =
            html! { button type="button" popovertarget=(id) popovertargetaction="hide" { "Cancel" } };
        html! {
            button class=(self.class) type="button" popovertarget=(id) { (self.label) }
            div.dialog id=(id) popover role="dialog" aria-label=(title) {
                h2 { (super::name(title)) }
                (self.form(fields, cancel))
            }
        }
    }

    /// The form alone, such as below a preview.
    pub fn inline(&self, visit: &Visit, fields: Html) -> Html {
        html! { @if visit.rights.may_change { (self.form(fields, html! {})) } }
    }

    fn form(&self, fields: Html, cancel: Html) -> Html {
        let is_preview = self.method == "get";
        let class = if self.class == "destructive" && !is_preview {
            "destructive filled"
        } else {
            "primary"
        };
        html! {
            form.fields method=(self.method) action=(self.to) {
                @if is_preview { (self.to.hidden_fields()) }
                (fields)
                div.banner.bad role="alert" hidden {}
                div.buttons { (cancel) button class=(class) { @if is_preview { "Preview" } @else { (self.label) } } }
            }
        }
    }
}

/// A control with its label, and a hint below it unless that is empty.
pub fn field(label: &str, control: Html, hint: &str) -> Html {
    html! { div.field { label { span { (label) } (control) } @if !hint.is_empty() { small { (hint) } } } }
}

/// A line of text that may stay empty. `example` shows while it is.
pub fn text(name: &str, value: &str, example: &str) -> Html {
    html! { input name=(name) value=(value) placeholder=(example) autocomplete="off" spellcheck="false"; }
}

pub fn required(name: &str, value: &str, example: &str) -> Html {
    html! { input name=(name) value=(value) placeholder=(example) autocomplete="off" spellcheck="false" required; }
}

/// `choices`: the value and the label of each.
pub fn select(
    name: &str,
    chosen: &str,
    choices: impl IntoIterator<Item = (impl Display, impl Display)>,
) -> Html {
    html! {
        select name=(name) {
            @for (value, label) in choices {
                @let value = value.to_string();
                option value=(value) selected[value == chosen] { (super::name(&label.to_string())) }
            }
        }
    }
}

pub fn checkbox(name: &str, is_ticked: bool, label: &str) -> Html {
    html! { label.check { input type="checkbox" name=(name) value="1" checked[is_ticked]; (label) } }
}
