use crate::json::budget::Budget;
use crate::json::pattern::{self, Patterns};

fn find(pattern: &str, text: &str) -> Option<bool> {
    Patterns::default().find(pattern, text, &mut Budget::new())
}

/// Breaks in production: a schema that every JavaScript validator takes is refused, or judges records differently.
#[test]
fn patterns_mean_what_they_mean_in_javascript() {
    for (pattern, matching, other) in [
        (r"^[^[\]]*$", "a", "a[0"),
        (r"^[[]$", "[", "]"),
        (r"^[a&&b]+$", "a&b", "c"),
        (r"^[+--]$", ",", "."),
        (r"^[a~~b]$", "~", "c"),
        (r"^[[:alpha:]]$", ":]", "b"),
        (r"^[\w-.]+$", "a-.", ","),
        (r"^[a-]$", "-", "b"),
        (r"^[^\W\d]$", "_", "1"),
        (r"^[^]$", "\n", ""),
        (r"a[]|b", "b", "a"),
        (r"^{a}]$", "{a}]", "a"),
        (r"^a{,2}$", "a{,2}", "aa"),
        (r"^a{2,3}?b{2,}$", "aabbb", "abb"),
        (r"^.$", "😀", "\r"),
        (r"^.$", "é", "\u{2028}"),
        (r"^\s$", "\u{feff}", "\u{85}"),
        (r"^\S$", "\u{85}", "\u{a0}"),
        (r"a\b", "aé", "ab"),
        (r"a\B", "ab", "aé"),
        (r"^[\b]\cJ\0\v$", "\u{8}\n\0\u{b}", "b"),
        (r"^[\101]\012$", "A\n", "1"),
        (r"^\x41\u00e9\u{1F600}\uD83D\uDE00$", "Aé😀😀", "A"),
        (r"^\/\-\<\ \é$", "/-< é", "/"),
        (r"^\p{Lu}\P{L}[\p{Script=Greek}]$", "É1α", "é1α"),
        (r"^(?<$a>x)|(?<$a>y)$", "y", "z"),
        (r"^(?i:a)b$", "Ab", "AB"),
        (r"^(?s:.).$", "\na", "\n\n"),
        (r"(?m:^b$)", "a\rb\n", "ab"),
        (r"(?i)\Aa\z", "A", "a\n"),
        (r"^(|a)()$", "", "b"),
    ] {
        assert_eq!(pattern::fault(pattern), None, "{pattern}");
        let found = [matching, other].map(|text| find(pattern, text));
        assert_eq!(found, [Some(true), Some(false)], "{pattern}");
    }
}

#[test]
fn a_pattern_that_cannot_be_matched_is_accepted_and_rejects_nothing() {
    for pattern in [
        r"(?=a)",
        r"(?<!a)b",
        r"(a)\1",
        r"(?<a>b)\k<a>",
        r"a++",
        r"\Q(",
        r"[\uD800-\uDBFF]",
        r"\p{Unknown}",
        r"\xé",
        r"a{99999999999999999999999}",
    ] {
        assert_eq!(
            (pattern::fault(pattern), find(pattern, "")),
            (None, None),
            "{pattern}"
        );
    }
}

#[test]
fn a_pattern_that_no_dialect_reads_is_a_fault() {
    for pattern in ["(a", "a)", "[a", "[a-", "*a", "a|+", "[z-a]", "a{2,1}", "a\\"] {
        assert!(pattern::fault(pattern).is_some(), "{pattern}");
    }
}
