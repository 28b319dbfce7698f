//! Splits an unfinished command line into words, as a shell would. It runs nothing.
//!
//! The shell's own words do not serve: bash also splits `HOST:PORT`, and all shells leave quotes and variables in them.

/// Stands for a part of a word that only the shell can expand. No argument can contain it.
pub const UNKNOWN: char = '\0';

/// The last word is empty if the text ends with a blank. `variable` gives the value of an exported variable.
pub fn split(text: &str, variable: impl Fn(&str) -> Option<String>) -> Vec<String> {
    let value = |name: &str| variable(name).unwrap_or_else(|| UNKNOWN.to_string());
    let (mut words, mut word) = (Vec::new(), None::<String>);
    let (mut characters, mut quote) = (text.chars().peekable(), None);
    while let Some(character) = characters.next() {
        if quote.is_none() && character.is_whitespace() {
            words.extend(word.take());
            continue;
        }
        if character == '\\' && characters.next_if_eq(&'\n').is_some() {
            continue;
        }
        let is_first = word.is_none();
        let word = word.get_or_insert_default();
        match (character, quote) {
            ('\'' | '"', None) => quote = Some(character),
            _ if quote == Some(character) => quote = None,
            (_, Some('\'')) => word.push(character),
            ('\\', _) => word.extend(characters.next()),
            ('~', None) if is_first => word.push_str(&value("HOME")),
            ('$', _) => {
                let is_braced = characters.next_if_eq(&'{').is_some();
                let next = || characters.next_if(|found| found.is_ascii_alphanumeric() || *found == '_');
                let name: String = std::iter::from_fn(next).collect();
                match !is_braced || characters.next_if_eq(&'}').is_some() {
                    true => word.push_str(&value(&name)),
                    false => word.push(UNKNOWN),
                }
            }
            ('`', _) | ('(', None) => word.push(UNKNOWN),
            _ => word.push(character),
        }
    }
    words.push(word.unwrap_or_default());
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_variables_are_resolved() {
        let split = |text| split(text, |name| (name == "HOME").then(|| "/h".to_owned()));
        assert_eq!(split("a  'b $c'\\ d \\\n \"\" "), ["a", "b $c d", "", ""]);
        assert_eq!(
            split("~/a \"$HOME/b\" ${HOME}c 'op"),
            ["/h/a", "/h/b", "/hc", "op"]
        );
        assert!(
            split("$B:1 $(id) `id` ${HOME:-x}")
                .iter()
                .all(|word| word.contains(UNKNOWN))
        );
    }
}
