//! The syntax of `sasl.jaas.config`, as Kafka's `JaasConfig` reads it with a Java `StreamTokenizer`:
//! `module.class.Name flag key="value" key=value;`. A JAAS file has sections of such modules: `Name { ... };`

use std::collections::BTreeMap;
use std::fmt;
use std::iter::Peekable;
use std::str::Chars;

use thiserror::Error;

/// A login module with its options.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct LoginModule {
    pub class: String,
    pub options: BTreeMap<String, String>,
    /// The names of the options, in the order of the text.
    pub names: Vec<String>,
}

/// No message contains a value: it may be a password. The rest of a password without quotes looks like the name of an option,
/// so only well-known names are shown.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum JaasError {
    #[error("there is no login module")]
    NoModule,
    #[error("the login module must be followed by `required`")]
    NoFlag,
    #[error("there is no value for `{key}`; write values in double quotes")]
    NoValue { key: String },
    #[error("option {position} is not NAME=VALUE; write values in double quotes")]
    NoPair { position: usize },
    #[error("a value stands where the name of an option is expected")]
    NoKey,
    #[error("there must be a semicolon at the end")]
    NotEnded,
    #[error("there must be only one login module")]
    SecondModule,
    #[error("expected sections of the form NAME {{ MODULE required NAME=\"VALUE\"; }};")]
    NoSection,
}

/// The sections of a JAAS file, with their login modules in order.
pub fn sections(text: &str) -> Result<BTreeMap<String, Vec<LoginModule>>, JaasError> {
    let mut tokens = Tokens(text.chars().peekable());
    let mut sections = BTreeMap::new();
    while let Some(first) = tokens.next() {
        let (Token::Word(name), Some(Token::Other('{'))) = (first, tokens.next()) else {
            return Err(JaasError::NoSection);
        };
        let mut modules = Vec::new();
        loop {
            match tokens.next() {
                Some(Token::Word(class)) => modules.push(LoginModule::after_class(class, &mut tokens)?),
                Some(Token::Other('}')) => break,
                _ => return Err(JaasError::NoSection),
            }
        }
        let Some(Token::Other(';')) = tokens.next() else {
            return Err(JaasError::NotEnded);
        };
        sections.insert(name, modules);
    }
    Ok(sections)
}

impl LoginModule {
    pub fn parse(text: &str) -> Result<LoginModule, JaasError> {
        let mut tokens = Tokens(text.chars().peekable());
        let Some(Token::Word(class)) = tokens.next() else {
            return Err(JaasError::NoModule);
        };
        let module = LoginModule::after_class(class, &mut tokens)?;
        match tokens.next() {
            None => Ok(module),
            Some(_) => Err(JaasError::SecondModule),
        }
    }

    /// Takes the tokens up to the module's semicolon.
    fn after_class(class: String, tokens: &mut Tokens<'_>) -> Result<LoginModule, JaasError> {
        let flags = ["required", "requisite", "sufficient", "optional"];
        match tokens.next() {
            Some(Token::Word(flag)) if flags.iter().any(|known| known.eq_ignore_ascii_case(&flag)) => {}
            _ => return Err(JaasError::NoFlag),
        }
        let (mut options, mut names) = (BTreeMap::new(), Vec::new());
        for position in 1.. {
            let key = match tokens.next() {
                Some(Token::Word(key)) => key,
                Some(Token::Other(';')) => break,
                Some(Token::Other('}')) => return Err(JaasError::NotEnded),
                Some(Token::Other(_) | Token::Number) => return Err(JaasError::NoKey),
                None => return Err(JaasError::NotEnded),
            };
            names.push(key.clone());
            match (tokens.next(), tokens.next()) {
                (Some(Token::Other('=')), Some(Token::Word(value))) => drop(options.insert(key, value)),
                _ if is_well_known(&key) => return Err(JaasError::NoValue { key }),
                _ => return Err(JaasError::NoPair { position }),
            }
        }
        Ok(LoginModule {
            class,
            options,
            names,
        })
    }
}

fn is_well_known(key: &str) -> bool {
    let names = [
        "username",
        "password",
        "clientId",
        "clientSecret",
        "keyTab",
        "principal",
    ];
    names.contains(&key) || key.starts_with("user_")
}

/// Omits the options.
impl fmt::Debug for LoginModule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.class)
    }
}

enum Token {
    /// A bare word or a quoted string.
    Word(String),
    /// Java reads a bare value that begins like a number as one, and then misses the text.
    Number,
    Other(char),
}

struct Tokens<'a>(Peekable<Chars<'a>>);

impl Iterator for Tokens<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        loop {
            let first = self.0.next()?;
            return Some(match first {
                '\0'..=' ' => continue,
                '/' => {
                    self.skip_comment();
                    continue;
                }
                '"' | '\'' => Token::Word(self.quoted(first)),
                '0'..='9' | '.' | '-' => {
                    while self.0.next_if(|c| c.is_ascii_digit() || *c == '.').is_some() {}
                    Token::Number
                }
                first if is_letter(first) => {
                    let mut word = String::from(first);
                    let in_word = |c: &char| is_letter(*c) || c.is_ascii_digit() || matches!(c, '.' | '-');
                    while let Some(next) = self.0.next_if(in_word) {
                        word.push(next);
                    }
                    Token::Word(word)
                }
                other => Token::Other(other),
            });
        }
    }
}

fn is_letter(c: char) -> bool {
    c.is_ascii_alphabetic() || matches!(c, '_' | '$' | '\u{a0}'..)
}

impl Tokens<'_> {
    /// `/* */` is a comment, and everything else behind a slash is one up to the end of the line.
    fn skip_comment(&mut self) {
        if self.0.next_if_eq(&'*').is_none() {
            while self.0.next_if(|c| !matches!(c, '\n' | '\r')).is_some() {}
            return;
        }
        let mut before = ' ';
        for c in self.0.by_ref() {
            if before == '*' && c == '/' {
                return;
            }
            before = c;
        }
    }

    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        // A line break ends the string, too.
        while let Some(c) = self.0.next_if(|c| !matches!(c, '\n' | '\r')) {
            match c {
                c if c == quote => break,
                '\\' => text.extend(self.escaped()),
                c => text.push(c),
            }
        }
        text
    }

    fn escaped(&mut self) -> Option<char> {
        Some(match self.0.next()? {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            first @ '0'..='7' => {
                // At most `\377`: three digits only if the first is at most 3.
                let more = if first <= '3' { 2 } else { 1 };
                let mut code = first.to_digit(8)?;
                for _ in 0..more {
                    let Some(digit) = self.0.next_if(|c| c.is_digit(8)) else {
                        break;
                    };
                    code = code * 8 + digit.to_digit(8)?;
                }
                char::from_u32(code)?
            }
            other => other,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(text: &str) -> Vec<(String, String)> {
        let module = LoginModule::parse(&format!("a.b.C required {text};")).unwrap();
        assert_eq!(module.class, "a.b.C");
        module.options.into_iter().collect()
    }

    #[test]
    fn modules_are_parsed_as_in_java() {
        let cases = [
            ("", vec![]),
            (
                r#"username="admin" password='a b'"#,
                vec![("password", "a b"), ("username", "admin")],
            ),
            (r#"p="a\"b\\c\n\101\400""#, vec![("p", "a\"b\\c\nA 0")]),
            ("user_a-b.c=d-1 user_a-b.c=e", vec![("user_a-b.c", "e")]),
            ("a=ä$ // b=c\n /* d=e */ f=g", vec![("a", "ä$"), ("f", "g")]),
        ];
        for (text, expected) in cases {
            let expected: Vec<_> = expected
                .into_iter()
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect();
            assert_eq!(options(text), expected, "{text}");
        }
    }

    #[test]
    fn errors_name_the_option_and_hide_its_value() {
        let no_value = |key: &str| JaasError::NoValue { key: key.to_owned() };
        let cases = [
            ("", JaasError::NoModule),
            ("a.B", JaasError::NoFlag),
            ("a.B username=x;", JaasError::NoFlag),
            ("a.B required password=12ab;", no_value("password")),
            ("a.B required password=/secret;", no_value("password")),
            ("a.B required password;", no_value("password")),
            (
                "a.B required password=open sesame;",
                JaasError::NoPair { position: 2 },
            ),
            (
                "a.B required password=\"open\"sesame\";",
                JaasError::NoPair { position: 2 },
            ),
            ("a.B required username=\"x\"", JaasError::NotEnded),
            ("a.B required; c.D required;", JaasError::SecondModule),
        ];
        for (text, error) in cases {
            assert_eq!(LoginModule::parse(text), Err(error), "{text}");
        }
    }
}
