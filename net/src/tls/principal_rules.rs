//! `ssl.principal.mapping.rules`: from the name in a certificate to the name of a principal.

use config::java_trim;

use crate::substitution::{Case, Substitution};

/// The first rule that matches the whole name decides.
#[derive(Clone, Debug)]
pub struct PrincipalRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    /// The name stays as it is.
    Default,
    Replace {
        substitution: Substitution,
        case: Case,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PrincipalRulesError {
    #[error("`{0}` is not DEFAULT, and not RULE:pattern/replacement/ with an optional L or U")]
    NoRule(String),
    #[error(
        "the pattern `{0}` or its replacement is invalid, or not supported: look-around, back references, possessive quantifiers and missing groups are rejected"
    )]
    Pattern(String),
}

impl Default for PrincipalRules {
    fn default() -> PrincipalRules {
        PrincipalRules(vec![Rule::Default])
    }
}

impl PrincipalRules {
    /// Commas separate rules, and may also be in them.
    pub fn parse(text: &str) -> Result<PrincipalRules, PrincipalRulesError> {
        let mut rules = Vec::new();
        let mut rest = java_trim(text);
        while !rest.is_empty() {
            let (rule, after) = Rule::parse(rest)?;
            rules.extend(rule);
            let after = after.trim_ascii_start();
            rest = match after.strip_prefix(',') {
                Some(next) => next.trim_ascii_start(),
                None if after.is_empty() => after,
                None => return Err(PrincipalRulesError::NoRule(rest.to_owned())),
            };
        }
        Ok(PrincipalRules(rules))
    }

    /// `None`: the client may not authenticate.
    pub fn apply(&self, subject: &str) -> Option<String> {
        for rule in &self.0 {
            match rule {
                Rule::Default => return Some(subject.to_owned()),
                Rule::Replace { substitution, case } => {
                    if substitution.pattern().matches(subject)? {
                        return Some(case.apply(substitution.replace_all(subject)?));
                    }
                }
            }
        }
        None
    }
}

impl Rule {
    /// The first rule of `text`, unless it is empty, and the text after it.
    fn parse(text: &str) -> Result<(Option<Rule>, &str), PrincipalRulesError> {
        let error = || PrincipalRulesError::NoRule(text.to_owned());
        if let Some(rest) = text.strip_prefix("DEFAULT") {
            return Ok((Some(Rule::Default), rest));
        }
        let Some(rest) = text.strip_prefix("RULE:") else {
            return if text.starts_with(',') {
                Ok((None, text))
            } else {
                Err(error())
            };
        };
        let (pattern, rest) = split_at_slash(rest).ok_or_else(error)?;
        let (replacement, rest) = split_at_slash(rest).ok_or_else(error)?;
        let letters = usize::from(rest.starts_with(['L', 'U']));
        let (case, rest) = rest.split_at(letters);
        let invalid = || PrincipalRulesError::Pattern(pattern.to_owned());
        let rule = Rule::Replace {
            substitution: Substitution::new(pattern, replacement).ok_or_else(invalid)?,
            case: Case::of(Some(case)),
        };
        Ok((Some(rule), rest))
    }
}

/// The text before the next slash, and the one after it. A backslash takes the meaning from a slash.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let at = text.find(|char| {
        let is_end = char == '/' && !is_escaped;
        is_escaped = char == '\\' && !is_escaped;
        is_end
    })?;
    Some((&text[..at], &text[at + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALICE: &str = "CN=Alice,OU=Eng,O=Acme/x";

    /// Breaks in production: after the move from Kafka, clients have other names and lose their permissions.
    #[test]
    fn the_first_rule_that_matches_the_whole_name_decides() {
        for (rules, name) in [
            ("DEFAULT", Some(ALICE)),
            ("RULE:^CN=(.*?),.*$/$1/L", Some("alice")),
            (
                "RULE:^CN=(.*?),OU=Ops.*$/$1/, RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/U ,DEFAULT",
                Some("ALICE@ENG"),
            ),
            ("RULE:CN=(.*?),.*\\/x/\\/$12\\$/", Some("/Alice2$")),
            ("RULE:Alice/x/,DEFAULT", Some(ALICE)),
            ("RULE:.*/x/", Some("xx")),
            ("RULE:^CN=bob$/$0/", None),
            ("", None),
        ] {
            let mapped = PrincipalRules::parse(rules).expect(rules).apply(ALICE);
            assert_eq!(mapped.as_deref(), name, "{rules}");
        }
    }

    #[test]
    fn invalid_rules_are_refused() {
        for rules in [
            "default",
            "RULE:a/b",
            "RULE:a/b/X",
            "RULE:a/b/LU",
            "DEFAULT RULE:a/b/",
        ] {
            assert!(
                matches!(PrincipalRules::parse(rules), Err(PrincipalRulesError::NoRule(_))),
                "{rules}"
            );
        }
        for rules in ["RULE:(a/b/", "RULE:(?!a)b/c/", r"RULE:(a)\1/b/", "RULE:(a)/$2/"] {
            assert!(
                matches!(PrincipalRules::parse(rules), Err(PrincipalRulesError::Pattern(_))),
                "{rules}"
            );
        }
    }
}
