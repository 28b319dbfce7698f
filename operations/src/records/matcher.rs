//! Selects records by their key, or by a text in them: `--key` and `--contains`.

use engine::batch::Record;
use memchr::memmem::Finder;

use crate::schema::DecodedRecord;

#[derive(Debug, Clone)]
pub struct Matcher {
    key: Option<Finder<'static>>,
    text: Option<Finder<'static>>,
}

impl Matcher {
    /// A record must meet both conditions.
    pub fn new(key: Option<&[u8]>, text: Option<&str>) -> Matcher {
        Matcher {
            key: key.map(|key| Finder::new(key).into_owned()),
            text: text.map(|text| Finder::new(text).into_owned()),
        }
    }

    pub fn key(&self) -> Option<&[u8]> {
        self.key.as_ref().map(Finder::needle)
    }

    pub fn takes_all(&self) -> bool {
        self.key.is_none() && self.text.is_none()
    }

    pub fn takes(&self, record: &Record<'_>) -> bool {
        if self.key.is_some() && self.key() != record.key {
            return false;
        }
        self.has_text(record)
    }

    /// Like [`Matcher::takes`], and also looks at the JSON. A key that is a string matches with and without its quotes.
    pub fn takes_decoded(&self, record: &Record<'_>, decoded: &DecodedRecord) -> bool {
        let texts = decoded.texts();
        let unquoted = texts[0].and_then(|key| key.strip_prefix(b"\"")?.strip_suffix(b"\""));
        let has_key = self.key.is_none() || [record.key, texts[0], unquoted].contains(&self.key());
        let has = |json| self.find_text(json).is_some();
        has_key && (self.has_text(record) || texts.into_iter().flatten().any(has))
    }

    fn has_text(&self, record: &Record<'_>) -> bool {
        let has = |bytes: Option<&[u8]>| bytes.is_some_and(|bytes| self.find_text(bytes).is_some());
        self.text.is_none()
            || has(record.value)
            || has(record.key)
            || record
                .headers
                .iter()
                .any(|header| has(Some(header.key)) || has(header.value))
    }

    /// False if the decompressed records of a batch cannot hold a match. Most batches of a search end here, without being parsed.
    pub fn may_take_any(&self, records: &[u8]) -> bool {
        let mut finders = self.key.iter().chain(&self.text);
        finders.all(|finder| finder.find(records).is_some())
    }

    /// Where the text first occurs.
    pub fn find_text(&self, bytes: &[u8]) -> Option<std::ops::Range<usize>> {
        let text = self.text.as_ref()?;
        text.find(bytes).map(|at| at..at + text.needle().len())
    }
}
