//! Finds bytes in bytes with `memchr`, in linear time, also where upper and lower case count as equal.

use std::ops::Range;

use memchr::memmem::Finder;

/// Bytes that are folded to lower case at a time. They stay in the first-level cache until they are searched.
const WINDOW_BYTES: usize = 16 << 10;
/// A shorter hint occurs in almost every batch.
const HINT_BYTES_MIN: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Case {
    Match,
    Ignore,
}

#[derive(Debug, Clone)]
pub struct Needle {
    finder: Finder<'static>,
    /// The least work that makes the searched bytes comparable with this needle.
    fold: Option<fn(&mut [u8])>,
    /// A part that needs less of that work, such as `-4711` of `order-4711`. Bytes without it are not folded.
    hint: Option<Box<Needle>>,
}

impl Needle {
    pub fn new(bytes: &[u8], case: Case) -> Needle {
        let has_case = |letter: char| letter.is_lowercase() || letter.is_uppercase();
        let text = String::from_utf8_lossy(bytes);
        let is_wide = text.contains(|letter: char| !letter.is_ascii() && has_case(letter));
        let fold: Option<fn(&mut [u8])> = match case {
            Case::Ignore if is_wide => Some(fold),
            Case::Ignore if text.contains(has_case) => Some(fold_ascii),
            Case::Ignore | Case::Match => None,
        };
        let is_costly = |byte: &u8| {
            if is_wide {
                !byte.is_ascii()
            } else {
                byte.is_ascii_alphabetic()
            }
        };
        let hint = bytes.split(is_costly).max_by_key(|run| run.len());
        let hint = hint.filter(|run| fold.is_some() && run.len() >= HINT_BYTES_MIN);
        let hint = hint.map(|run| Box::new(Needle::new(run, case)));
        let mut bytes = bytes.to_vec();
        if let Some(fold) = fold {
            fold(&mut bytes);
        }
        Needle {
            finder: Finder::new(&bytes).into_owned(),
            fold,
            hint,
        }
    }

    /// In lower case, if the case is ignored.
    pub fn bytes(&self) -> &[u8] {
        self.finder.needle()
    }

    pub fn is_in(&self, bytes: &[u8]) -> bool {
        self.find(bytes).is_some()
    }

    pub fn equals(&self, bytes: &[u8]) -> bool {
        bytes.len() == self.bytes().len() && self.is_in(bytes)
    }

    pub fn find(&self, bytes: &[u8]) -> Option<Range<usize>> {
        let length = self.bytes().len();
        let Some(fold) = self.fold else {
            return self.finder.find(bytes).map(|at| at..at + length);
        };
        if self.hint.as_ref().is_some_and(|hint| !hint.is_in(bytes)) {
            return None;
        }
        let (step, mut window) = (WINDOW_BYTES.max(length), Vec::new());
        // The windows overlap by the needle's length, so each occurrence lies wholly inside one of them.
        (0..=bytes.len().checked_sub(length)?)
            .step_by(step)
            .find_map(|start| {
                window.clear();
                window.extend_from_slice(&bytes[start..bytes.len().min(start + step + length)]);
                fold(&mut window);
                let at = start + self.finder.find(&window)?;
                Some(at..at + length)
            })
    }
}

/// Folds eight bytes at a time. Releases optimise this crate for size, and the compiler then vectorises no loop.
fn fold_ascii(bytes: &mut [u8]) {
    const EACH: u64 = u64::from_ne_bytes([1; 8]);
    let (words, rest) = bytes.as_chunks_mut::<8>();
    for bytes in words {
        let word = u64::from_ne_bytes(*bytes);
        // The top bit of each byte of a sum says whether that byte has reached the letter.
        let low = word & (EACH * 0x7f);
        let (from_a, behind_z) = (low + EACH * (0x80 - 0x41), low + EACH * (0x80 - 0x5b));
        let capitals = from_a & !behind_z & !word & (EACH * 0x80);
        *bytes = (word | (capitals >> 2)).to_ne_bytes();
    }
    rest.make_ascii_lowercase();
}

/// Folds all letters of UTF-8 to lower case. The few whose length would change stay, so that positions keep their meaning.
pub fn fold(bytes: &mut [u8]) {
    fold_ascii(bytes);
    let mut at = 0;
    while let Some(skipped) = bytes[at..].iter().position(|byte| *byte >= 0xc0) {
        at += skipped;
        let end = bytes.len().min(at + bytes[at].leading_ones() as usize);
        let letter = str::from_utf8(&bytes[at..end])
            .ok()
            .and_then(|text| text.chars().next());
        // Greek has a second small sigma for the end of a word.
        let small = letter.and_then(|letter| {
            if letter == 'ς' {
                Some('σ')
            } else {
                letter.to_lowercase().next()
            }
        });
        if let Some(small) = small.filter(|small| small.len_utf8() == end - at) {
            small.encode_utf8(&mut bytes[at..end]);
        }
        at += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_capitals_are_folded() {
        let all: Vec<u8> = (0..=255).chain(b'A'..=b'C').collect();
        let mut folded = all.clone();
        fold_ascii(&mut folded);
        assert_eq!(folded, all.to_ascii_lowercase());
    }

    /// Breaks in production: a search misses the records that lie at certain places of a batch.
    #[test]
    fn a_text_is_found_across_the_border_of_a_window() {
        for (typed, stored) in [
            ("Paid", "pAID"),
            ("Größe-4711x", "gRÖßE-4711X"),
            ("öl Москва οδος", "ÖL МОСКВА ΟΔΟΣ"),
            ("İ注", "İ注"),
        ] {
            let needle = Needle::new(typed.as_bytes(), Case::Ignore);
            for at in WINDOW_BYTES - stored.len() - 1..WINDOW_BYTES + 2 {
                let bytes = [&vec![b'.'; at - 1], &b"\xe2"[..], stored.as_bytes()].concat();
                assert_eq!(needle.find(&bytes), Some(at..bytes.len()), "{typed} at {at}");
            }
        }
        assert!(!Needle::new(b"Paid", Case::Match).is_in(b"paid"));
        assert!(!Needle::new(b"Paid", Case::Ignore).is_in(b"pai"));
    }
}
