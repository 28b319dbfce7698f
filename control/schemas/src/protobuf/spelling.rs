//! Respells the tokens that protoc and Confluent accept, but that protox rejects or cannot survive.

use super::model::{Enum, Message};

/// protox rejects a reserved name that begins with `_`, so every reserved name gets this letter first.
const RESERVED_PREFIX: char = 'R';

/// A text for protox, written token by token.
#[derive(Default)]
pub(super) struct Spelling<'a> {
    pub text: String,
    /// The last two tokens.
    before: [&'a str; 2],
    in_reserved: bool,
}

impl<'a> Spelling<'a> {
    pub(super) fn push(&mut self, token: &'a str) {
        let [second_last, last] = std::mem::replace(&mut self.before, ["", token]);
        self.before[0] = last;
        let is_string = token.starts_with(['"', '\'']);
        self.in_reserved = (is_string && last == "reserved") || (self.in_reserved && token != ";");
        let follows_number = last.starts_with(|first: char| first.is_ascii_digit());
        if is_string && self.in_reserved && matches!(last, "reserved" | ",") {
            let (quote, rest) = token.split_at(1);
            self.text.push_str(quote);
            self.text.push(RESERVED_PREFIX);
            self.push_characters(rest);
        } else if token == "[" && follows_number && matches!(second_last, "extensions" | ",") {
            // protox reads options only after a range with two ends.
            self.text.extend([" to ", last, token]);
        } else {
            self.push_characters(token);
        }
    }

    /// Unless they are optimised, the libraries' lexers recurse for each character outside ASCII until a
    /// string has an escape. So every 64th such character becomes one.
    fn push_characters(&mut self, token: &str) {
        let mut run = 0;
        for character in token.chars() {
            run += usize::from(!character.is_ascii());
            if run == 64 {
                self.text
                    .extend(character.to_string().bytes().map(|byte| format!("\\{byte:03o}")));
                run = 0;
            } else {
                self.text.push(character);
            }
        }
    }
}

/// Removes [`RESERVED_PREFIX`] from what protox has parsed.
pub(super) fn restore_reserved_names(messages: &mut [Message], enums: &mut [Enum]) {
    let restore = |names: &mut [String]| {
        for name in names.iter_mut().filter(|name| name.starts_with(RESERVED_PREFIX)) {
            name.remove(0);
        }
    };
    enums
        .iter_mut()
        .for_each(|declared| restore(&mut declared.reserved_names));
    for message in messages {
        restore(&mut message.reserved_names);
        restore_reserved_names(&mut message.messages, &mut message.enums);
    }
}
