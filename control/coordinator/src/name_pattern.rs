//! Regular expressions that clients use to choose names, in the syntax of RE2.

mod re2;

use regex::{Regex, RegexBuilder};

/// Largest compiled pattern, to bound the memory that a client can use. RE2's longest repetition, `.{1,1000}`, fits.
const COMPILED_BYTES_MAX: usize = 2 << 20;

/// A pattern that has to match whole names, as in Kafka.
#[derive(Clone, Debug)]
pub struct NamePattern(Regex);

/// Why a pattern is invalid.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct PatternError(String);

impl NamePattern {
    /// # Errors
    /// The pattern is no regular expression, or too large.
    pub fn compile(pattern: &str) -> Result<NamePattern, PatternError> {
        let mut whole = RegexBuilder::new(&format!("^(?:{})$", re2::translate(pattern)?));
        let compiled = whole.size_limit(COMPILED_BYTES_MAX).build();
        compiled.map(NamePattern).map_err(|error| {
            // The lines before the last one show the translation, which the client has never seen.
            let text = error.to_string();
            let reason = text.lines().next_back().unwrap_or_default();
            PatternError(
                reason
                    .trim_start_matches("error: ")
                    .trim_end_matches('.')
                    .to_owned(),
            )
        })
    }

    pub fn matches(&self, name: &str) -> bool {
        self.0.is_match(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a consumer whose pattern works with Kafka fails, or reads other topics.
    #[test]
    fn patterns_mean_what_they_mean_in_re2() {
        for (pattern, matching, other) in [
            (r"\Qshop.orders\E-.*", "shop.orders-7", "shop_orders-7"),
            (r"a\Q.(", "a.(", "ab("),
            (r"\Qab\E+", "abb", "abab"),
            (r"shop\.\w{1,249}-\d+", "shop.orders-7", "shop.örders-7"),
            (r".{1,1000}", "orders", ""),
            (r"shop[\w-.]+", "shop.orders-7", "shop/"),
            (r"\d\s\D\S\W", "1 ٣\u{b}é", "٣ ٣\u{b}é"),
            (r"a\b.\B.", "aéé", "abc"),
            (r"[a&&b]", "&", "c"),
            (r"[[a]]", "[]", "a"),
            (r"[]a-]+", "]-a", "b"),
            (r"[^]a]", "b", "]"),
            (r"[+--]", ",", "."),
            (r"[[:alpha:][:^ascii:]]+", "aé", "1"),
            (r"a{,2}{x}b{01}", "a{,2}{x}b{01}", "aa{x}b"),
            (r"\101\x42\x{43}\0\<\_", "ABC\0<_", "ABC"),
            (r"\p{^Greek}\P{^Greek}\pL", "aαb", "ααb"),
            (r"(?P<1st>a)(?<b>b)(?)(?i)c", "abC", "Abc"),
            (r"a|b", "b", "ab"),
        ] {
            let compiled = NamePattern::compile(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
            assert!(compiled.matches(matching), "{pattern}");
            assert!(!compiled.matches(other), "{pattern}");
        }
    }

    /// Breaks in production: a typing error subscribes to more topics than it names, or fills the memory.
    #[test]
    fn invalid_patterns_get_a_reason() {
        for (pattern, reason) in [
            ("a)|(b", "unopened group"),
            ("(a", "unclosed group"),
            ("[a", "unclosed character class"),
            ("[a-", "unclosed character class"),
            ("a\\", "trailing backslash"),
            (r"(a)\1", "backreferences are not supported"),
            (r"\xé", "invalid character code"),
            (r"\p{L", "incomplete escape sequence"),
            (r"\y", "unrecognized escape sequence"),
            ("(.{1000}){1000}", "exceeds size limit"),
        ] {
            let error = NamePattern::compile(pattern).expect_err(pattern).to_string();
            assert!(
                error.contains(reason) && !error.contains('\n'),
                "{pattern}: {error}"
            );
        }
    }
}
