//! The words, strings and punctuation of a text.

use crate::protobuf::literal::{integer, unescape, word_length};

/// Each word, each string with its quotes, and each other character. A string or a comment without an end ends the tokens.
pub(crate) fn tokens(text: &str) -> impl Iterator<Item = &str> {
    let mut scanner = Scanner::new(text);
    std::iter::from_fn(move || {
        let length = match scanner.rest.chars().next()? {
            _ if scanner.sees_string() => scanner.closing_quote()? + 1,
            _ if scanner.rest.starts_with("/*") => return None,
            first => word_length(scanner.rest).max(first.len_utf8()),
        };
        scanner.take(length).ok()
    })
}

pub(super) struct Scanner<'a> {
    text: &'a str,
    /// Begins with the next token: blanks and comments are skipped after each token.
    pub rest: &'a str,
}

impl<'a> Scanner<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let mut scanner = Self {
            text,
            rest: text.strip_prefix('\u{feff}').unwrap_or(text),
        };
        scanner.advance(0);
        scanner
    }

    pub(super) fn sees(&self, mark: char) -> bool {
        self.rest.starts_with(mark)
    }

    pub(super) fn sees_string(&self) -> bool {
        self.rest.starts_with(['"', '\''])
    }

    /// Skips `mark` if it is next.
    pub(super) fn accept(&mut self, mark: char) -> bool {
        let is_next = self.sees(mark);
        if is_next {
            self.advance(1);
        }
        is_next
    }

    /// Skips the word `keyword` if it is next.
    pub(super) fn accept_word(&mut self, keyword: &str) -> bool {
        let is_next = self.rest.starts_with(keyword) && word_length(self.rest) == keyword.len();
        if is_next {
            self.advance(keyword.len());
        }
        is_next
    }

    pub(super) fn expect(&mut self, mark: char) -> Result<(), String> {
        if self.accept(mark) {
            Ok(())
        } else {
            Err(self.expected(&format!("'{mark}'")))
        }
    }

    pub(super) fn word(&mut self) -> Result<&'a str, String> {
        self.take(word_length(self.rest))
    }

    /// A word up to its first dot.
    pub(super) fn undotted_word(&mut self) -> Result<&'a str, String> {
        let word = &self.rest[..word_length(self.rest)];
        self.take(word.find('.').unwrap_or(word.len()))
    }

    /// A name that may have blanks around its dots.
    pub(super) fn dotted_name(&mut self) -> Result<String, String> {
        let mut name = self.word()?.to_owned();
        while name.ends_with('.') || self.sees('.') {
            name.push_str(self.word()?);
        }
        Ok(name)
    }

    /// A word that may have blanks after its sign.
    pub(super) fn signed_word(&mut self) -> Result<String, String> {
        match self.word()? {
            "-" => Ok(format!("-{}", self.word()?)),
            word => Ok(word.to_owned()),
        }
    }

    /// The number of a field or of an enum's value. Confluent reads `010` as ten.
    pub(super) fn number(&mut self) -> Result<i32, String> {
        let start = self.rest;
        let word = self.signed_word()?;
        let number = word.parse().ok().or_else(|| integer(&word)?.try_into().ok());
        number.ok_or_else(|| {
            self.rest = start;
            self.expected("an integer of 32 bits")
        })
    }

    /// Adjacent strings as one: as Confluent reads them, and as protoc does.
    pub(super) fn string(&mut self) -> Result<(String, Vec<u8>), String> {
        if !self.sees_string() {
            return Err(self.expected("a string"));
        }
        let (mut text, mut bytes) = (String::new(), Vec::new());
        while self.sees_string() {
            let end = self
                .closing_quote()
                .ok_or_else(|| self.error("the string has no end"))?;
            let (more_text, more_bytes) = unescape(&self.rest[1..end]);
            text.push_str(&more_text);
            bytes.extend(more_bytes);
            self.advance(end + 1);
        }
        Ok((text, bytes))
    }

    pub(super) fn expected(&self, what: &str) -> String {
        match self.rest.chars().next() {
            _ if self.rest.starts_with("/*") => self.error("the comment has no end"),
            Some(found) => self.error(&format!("expected {what}, found {found:?}")),
            None => self.error(&format!("expected {what}, found the end of the text")),
        }
    }

    /// `reason` with the line and column of the next token.
    pub(super) fn error(&self, reason: &str) -> String {
        let before = &self.text[..self.text.len() - self.rest.len()];
        let column = before
            .chars()
            .rev()
            .take_while(|&character| character != '\n')
            .count()
            + 1;
        format!(
            "line {}, column {column}: {reason}",
            before.matches('\n').count() + 1
        )
    }

    /// The position of the quote that ends the next token, which is a string.
    fn closing_quote(&self) -> Option<usize> {
        let (source, mut end) = (self.rest.as_bytes(), 1);
        while *source.get(end)? != source[0] {
            end += 1 + usize::from(source[end] == b'\\');
        }
        Some(end)
    }

    fn take(&mut self, length: usize) -> Result<&'a str, String> {
        if length == 0 {
            return Err(self.expected("a name or a number"));
        }
        let word = &self.rest[..length];
        self.advance(length);
        Ok(word)
    }

    /// A comment without an end stays, and makes the next token an error.
    fn advance(&mut self, length: usize) {
        self.rest = &self.rest[length..];
        loop {
            self.rest = self.rest.trim_ascii_start();
            if self.rest.starts_with("//") || self.sees('#') {
                self.rest = self.rest.split_once('\n').map_or("", |(_, rest)| rest);
            } else if let Some((_, rest)) = self
                .rest
                .strip_prefix("/*")
                .and_then(|rest| rest.split_once("*/"))
            {
                self.rest = rest;
            } else {
                return;
            }
        }
    }
}
