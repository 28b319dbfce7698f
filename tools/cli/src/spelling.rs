//! Finds the name that a misspelled one probably means.

/// These characters separate the words of a name.
pub const SEPARATORS: [char; 3] = ['-', '_', '.'];

/// The most similar of `names`, if it differs from `name` only by typos.
pub fn nearest<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    names
        .filter(|other| is_near(name, other))
        .min_by_key(|other| strsim::damerau_levenshtein(name, other))
}

/// Compares word by word, so that a long common prefix does not hide a different word. Case and separators do not count.
fn is_near(name: &str, other: &str) -> bool {
    let words = |name: &str| -> Vec<String> { name.split(SEPARATORS).map(str::to_lowercase).collect() };
    let (ours, theirs) = (words(name), words(other));
    ours.concat() == theirs.concat()
        || (ours.len() == theirs.len() && ours.iter().zip(&theirs).all(|(a, b)| is_near_word(a, b)))
}

/// A typo is a wrong, missing or extra letter, or two swapped ones. The lengths are guesses.
fn is_near_word(a: &str, b: &str) -> bool {
    match a.len().max(b.len()) {
        // Another letter makes another word: `eu` and `es`.
        0..=2 => a == b || a.chars().rev().eq(b.chars()),
        3..=7 => strsim::damerau_levenshtein(a, b) <= 1,
        _ => strsim::damerau_levenshtein(a, b) <= 2,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_near_name_is_suggested() {
        let meant = |name| nearest(name, ["orders", "orders-old", "payments"].into_iter());
        assert_eq!(["odrers", "ORDERS", "order"].map(meant), [Some("orders"); 3]);
        assert_eq!(meant("invoices"), None);
    }

    #[test]
    fn a_common_prefix_is_no_typo() {
        let topics = ["orders", "orders-failed", "orders-eu", "payments"];
        let meant = |name| nearest(name, topics.into_iter());
        for name in [
            "orders-wide",
            "orders-us",
            "orders-es",
            "orders-a",
            "orders-failed-eu",
        ] {
            assert_eq!(meant(name), None, "{name}");
        }
        for (name, topic) in [
            ("ordres", "orders"),
            ("orders_failed", "orders-failed"),
            ("OrdersFailed", "orders-failed"),
            ("orders-faild", "orders-failed"),
            ("orders-ue", "orders-eu"),
            ("paymnet", "payments"),
        ] {
            assert_eq!(meant(name), Some(topic), "{name}");
        }
    }
}
