//! `sasl.kerberos.principal.to.local.rules`: from the principal of Kerberos to the name of a user. The language is that of
//! Hadoop's `auth_to_local`: `RULE:[components:format](pattern)s/from/to/g/L`, or `DEFAULT`.

use std::sync::LazyLock;

use regex::Regex;

use crate::java_pattern::JavaPattern;
use crate::substitution::{Case, Substitution};

/// The first rule that matches decides.
#[derive(Clone, Debug)]
pub struct PrincipalToLocal {
    default_realm: String,
    rules: Vec<Rule>,
}

#[derive(Clone, Debug)]
enum Rule {
    /// The first component of principals of the default realm.
    Default,
    Format(Box<Format>),
}

#[derive(Clone, Debug)]
struct Format {
    /// Principals with another number of components do not match.
    components: usize,
    pieces: Vec<Piece>,
    pattern: Option<JavaPattern>,
    substitution: Option<(Substitution, Repeat)>,
    case: Case,
}

#[derive(Clone, Debug)]
enum Piece {
    Text(String),
    /// 0 is the realm.
    Part(usize),
}

#[derive(Clone, Copy, Debug)]
enum Repeat {
    First,
    All,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PrincipalToLocalError {
    #[error(
        "`{0}` is not DEFAULT, and not RULE:[n:string](regexp)s/pattern/replacement/ with an optional g, /L or /U"
    )]
    NoRule(String),
    #[error("`{0}`: the text in brackets names a component that such principals do not have")]
    NoComponent(String),
    #[error(
        "`{0}`: a pattern or the replacement is invalid, or not supported: look-around, back references, possessive quantifiers and missing groups are rejected"
    )]
    Pattern(String),
}

/// Kafka's `KerberosShortNamer` has the same expression.
static RULE: LazyLock<Regex> = LazyLock::new(|| {
    let rule = r"\ARULE:\[([0-9]+):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g)?)?/?([LU])?\z";
    Regex::new(rule).expect("a constant")
});

impl PrincipalToLocal {
    /// `default_realm` is that of `krb5.conf`.
    pub fn parse(rules: &[String], default_realm: String) -> Result<PrincipalToLocal, PrincipalToLocalError> {
        Ok(PrincipalToLocal {
            default_realm,
            rules: rules
                .iter()
                .map(|rule| Rule::parse(rule))
                .collect::<Result<_, _>>()?,
        })
    }

    /// `None`: the client may not authenticate.
    pub fn apply(&self, principal: &str) -> Option<String> {
        let (name, realm) = principal.split_once('@')?;
        let mut parts = vec![realm];
        parts.extend(name.split('/'));
        // A backslash stands before a slash that belongs to a name: such a name must not look like two. Like Kafka, no rule
        // knows principals with three components.
        if parts.len() > 3 || realm.contains(['/', '@']) || principal.contains('\\') {
            return None;
        }
        let found = self.first_match(&parts);
        found.filter(|name| !name.is_empty() && !name.contains(['/', '@']))
    }

    /// `parts` are the realm and the components.
    fn first_match(&self, parts: &[&str]) -> Option<String> {
        for rule in &self.rules {
            match rule {
                Rule::Default if parts[0] == self.default_realm => return Some(parts[1].to_owned()),
                Rule::Format(format) if format.components == parts.len() - 1 => {
                    let name = format.joined(parts);
                    if format.matches(&name)? {
                        return format.substituted(name);
                    }
                }
                Rule::Default | Rule::Format(_) => {}
            }
        }
        None
    }
}

impl Rule {
    fn parse(rule: &str) -> Result<Rule, PrincipalToLocalError> {
        if rule == "DEFAULT" {
            return Ok(Rule::Default);
        }
        let error = || PrincipalToLocalError::NoRule(rule.to_owned());
        let invalid = || PrincipalToLocalError::Pattern(rule.to_owned());
        let parts = RULE.captures(rule).ok_or_else(error)?;
        let part = |group| parts.get(group).map(|part| part.as_str());
        let components = part(1).and_then(|number| number.parse().ok()).ok_or_else(error)?;
        let substitution =
            part(4).map(|from| Substitution::new(from, part(5).unwrap_or_default()).ok_or_else(invalid));
        let pattern = part(3).map(|pattern| JavaPattern::new(pattern).ok_or_else(invalid));
        let repeat = part(6).map_or(Repeat::First, |_| Repeat::All);
        Ok(Rule::Format(Box::new(Format {
            components,
            pieces: pieces(part(2).unwrap_or_default(), components)
                .ok_or_else(|| PrincipalToLocalError::NoComponent(rule.to_owned()))?,
            pattern: pattern.transpose()?,
            substitution: substitution
                .transpose()?
                .map(|substitution| (substitution, repeat)),
            case: Case::of(part(7)),
        })))
    }
}

/// `$1` is the first component. `None`: there is no such component.
fn pieces(format: &str, components: usize) -> Option<Vec<Piece>> {
    let mut split = format.split('$');
    let mut pieces = vec![Piece::Text(split.next()?.to_owned())];
    for text in split {
        let digits = text.chars().take_while(char::is_ascii_digit).count();
        let part = text[..digits].parse().ok().filter(|part| *part <= components)?;
        pieces.push(Piece::Part(part));
        pieces.push(Piece::Text(text[digits..].to_owned()));
    }
    Some(pieces)
}

impl Format {
    fn joined(&self, parts: &[&str]) -> String {
        let pieces = self.pieces.iter().map(|piece| match piece {
            Piece::Text(text) => text,
            Piece::Part(part) => parts[*part],
        });
        pieces.collect()
    }

    fn matches(&self, name: &str) -> Option<bool> {
        let pattern = self.pattern.as_ref();
        pattern.map_or(Some(true), |pattern| pattern.matches(name))
    }

    fn substituted(&self, name: String) -> Option<String> {
        let name = match &self.substitution {
            None => name,
            Some((substitution, Repeat::First)) => substitution.replace_first(&name)?,
            Some((substitution, Repeat::All)) => substitution.replace_all(&name)?,
        };
        Some(self.case.apply(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(rules: &str) -> Result<PrincipalToLocal, PrincipalToLocalError> {
        let rules: Vec<String> = rules.split(',').map(str::to_owned).collect();
        PrincipalToLocal::parse(&rules, "REALM.COM".to_owned())
    }

    /// Breaks in production: after the move from Kafka, clients have other names and lose their permissions, or get those of
    /// somebody else. The first rows are from the tests of Kafka's KerberosShortNamer.
    #[test]
    fn principals_get_the_names_that_kafka_gives_them() {
        let rules = r"RULE:[1:$1](App\..*)s/App\.(.*)/$1/g,RULE:[2:$1](App\..*)s/App\.(.*)/$1/g,DEFAULT";
        let lower =
            "RULE:[1:$1]/L,RULE:[2:$1](Test.*)s/ABC///L,RULE:[2:$1](ABC.*)s/ABC/XYZ/g/L,RULE:[2:$1]/L";
        let upper = "RULE:[1:$1]/U,RULE:[2:$1]/U,RULE:[2:$1]/U,RULE:[2:$1]/U";
        let realms =
            r"RULE:[1:$1@$0](.*@OTHER\.COM)s/@.*//,RULE:[2:$1_$2@$0](kafka_.*@REALM\.COM)s/@.*//,DEFAULT";
        for (rules, principal, name) in [
            (
                rules,
                "App.service-name/example.com@REALM.COM",
                Some("service-name"),
            ),
            (rules, "App.service-name@REALM.COM", Some("service-name")),
            (rules, "user/host@REALM.COM", Some("user")),
            (rules, "user@OTHER.COM", None),
            (lower, "User@REALM.COM", Some("user")),
            (lower, "TestABC/host@FOO.COM", Some("test")),
            (lower, "ABC_User_ABC/host@FOO.COM", Some("xyz_user_xyz")),
            (
                lower,
                "App.SERVICE-name/example.com@REALM.COM",
                Some("app.service-name"),
            ),
            (upper, "User@REALM.COM", Some("USER")),
            (realms, "alice@OTHER.COM", Some("alice")),
            (realms, "kafka/host@REALM.COM", Some("kafka_host")),
            (realms, "alice@THIRD.COM", None),
            ("RULE:[1:$1]s/a/b/", "aaa@X", Some("baa")),
            ("RULE:[1:$1]s/a/b/g", "aaa@X", Some("bbb")),
            // not a simple name, so the next rule is not asked
            ("RULE:[1:$1@$0],DEFAULT", "alice@REALM.COM", None),
            ("RULE:[1:$1]s/.*//,DEFAULT", "alice@REALM.COM", None),
            ("DEFAULT", r"admin\/x@REALM.COM", None),
            ("DEFAULT", "a/b/c@REALM.COM", None),
            ("DEFAULT", "alice", None),
            ("RULE:[18446744073709551615:x]", "alice@REALM.COM", None),
        ] {
            let mapped = parse(rules).expect(rules).apply(principal);
            assert_eq!(mapped.as_deref(), name, "{rules} {principal}");
        }
    }

    #[test]
    fn invalid_rules_are_refused() {
        // also from Kafka's tests
        for rule in [
            "default",
            "DEFAULT/L",
            "DEFAULT/g",
            "rule:[1:$1]",
            "rule:[1:$1]/L/U",
            "RULE:[1:$1]/LU",
            "RULE:[1:$1/L",
            "RULE:[1:$1]/l",
            "RULE:[2:$1](ABC.*)s/ABC/XYZ/L/g",
            "RULE:[:$1]",
            "",
        ] {
            let refused = parse(rule).map(drop);
            assert_eq!(refused, Err(PrincipalToLocalError::NoRule(rule.to_owned())));
        }
        for rule in ["RULE:[1:$2]", "RULE:[1:$]", "RULE:[1:$1$x]"] {
            let refused = parse(rule).map(drop);
            assert_eq!(refused, Err(PrincipalToLocalError::NoComponent(rule.to_owned())));
        }
        for rule in ["RULE:[1:$1]([a)", r"RULE:[1:$1]s/(a/b/"] {
            let refused = parse(rule).map(drop);
            assert_eq!(refused, Err(PrincipalToLocalError::Pattern(rule.to_owned())));
        }
    }
}
