//! Names of subjects and contexts.
//!
//! A qualified name is `:.context:name`, or the bare name in the default context. With an empty name it stands for the context itself,
//! so `""` is the scope of `/config` and `/mode`.

use std::borrow::Cow;

use crate::error::{Code, Refusal};
use crate::limits::{MAX_CONTEXT_BYTES, MAX_SUBJECT_BYTES};

pub(crate) const DEFAULT_CONTEXT: &str = ".";
/// The scope whose config and mode apply to all contexts.
pub(crate) const GLOBAL_SCOPE: &str = ":.__GLOBAL:";

/// The context and the name in it.
pub(crate) fn split(subject: &str) -> (&str, &str) {
    match subject.strip_prefix(':').filter(|rest| rest.starts_with('.')) {
        Some(rest) => rest.split_once(':').unwrap_or((rest, "")),
        None => (DEFAULT_CONTEXT, subject),
    }
}

pub(crate) fn context_of(subject: &str) -> &str {
    split(subject).0
}

pub(crate) fn join<'a>(context: &str, name: &'a str) -> Cow<'a, str> {
    // The prefix stays before a name that looks qualified, which would otherwise move to another context.
    if context == DEFAULT_CONTEXT && !name.starts_with(":.") {
        return Cow::Borrowed(name);
    }
    Cow::Owned(format!(":{context}:{name}"))
}

/// The qualified name of a subject that a request or a reference names in `context`.
pub(crate) fn qualify<'a>(context: &str, subject: &'a str) -> Cow<'a, str> {
    let (own_context, name) = split(subject);
    join(
        if subject.starts_with(":.") {
            own_context
        } else {
            context
        },
        name,
    )
}

/// The context that a path names as `a`, `.a` or `:.a:`.
pub(crate) fn parse_context(text: &str) -> Result<String, Refusal> {
    let name = text.strip_prefix(':').unwrap_or(text);
    let name = name.strip_suffix(':').unwrap_or(name);
    if name.contains(':') {
        return Err(Code::BadRequest.because("Invalid context: its name must not contain a colon"));
    }
    Ok(format!(".{}", name.strip_prefix('.').unwrap_or(name)))
}

/// The topic and the rest of `TOPIC-key`, `TOPIC-value` or `TOPIC-RECORD`.
///
/// Only the last dash can end the topic. Otherwise `orders-eu-Paid` would belong to both `orders` and `orders-eu`.
pub(crate) fn split_topic(subject: &str) -> Option<(&str, &str)> {
    let (topic, rest) = split(subject).1.rsplit_once('-')?;
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    (!topic.is_empty() && !rest.is_empty() && topic.bytes().all(is_legal)).then_some((topic, rest))
}

/// Checks the name under which a config or a mode is stored.
pub(crate) fn check_scope(scope: &str) -> Result<(), Refusal> {
    let (context, name) = split(scope);
    if scope.len() > MAX_SUBJECT_BYTES {
        Err(invalid(&format!("it is longer than {MAX_SUBJECT_BYTES} bytes")))
    } else if context.len() > MAX_CONTEXT_BYTES {
        Err(invalid(&format!(
            "its context is longer than {MAX_CONTEXT_BYTES} bytes"
        )))
    } else if scope.chars().any(char::is_control) {
        Err(invalid("it contains a control character"))
    } else if matches!(name, "__GLOBAL" | "__EMPTY") {
        Err(invalid("the name is reserved"))
    } else {
        Ok(())
    }
}

/// Checks the name under which a schema is stored.
pub(crate) fn check_subject(subject: &str) -> Result<(), Refusal> {
    check_scope(subject)?;
    if split(subject).1.is_empty() {
        Err(invalid("the name is empty"))
    } else if subject.starts_with(GLOBAL_SCOPE) {
        Err(invalid("the context .__GLOBAL holds only a config and a mode"))
    } else {
        Ok(())
    }
}

fn invalid(reason: &str) -> Refusal {
    Code::InvalidSubject.because(format!("Invalid subject: {reason}"))
}

/// The subjects that a list shows.
#[derive(Clone, Debug)]
pub(crate) struct Prefix {
    /// `None` for all contexts.
    pub context: Option<String>,
    pub name: String,
}

impl Prefix {
    pub fn parse(context: &str, text: &str) -> Prefix {
        if let Some(name) = text.strip_prefix(":*:") {
            return Prefix {
                context: None,
                name: name.to_owned(),
            };
        }
        let qualified = qualify(context, text);
        let (context, name) = split(&qualified);
        Prefix {
            context: Some(context.to_owned()),
            name: name.to_owned(),
        }
    }
}
