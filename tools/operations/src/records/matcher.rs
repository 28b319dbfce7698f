//! Selects records by their key, by a text in them, and by their fields: `--key`, `--contains`, `--search` and `--filter`.

use std::cell::{Cell, OnceCell, RefCell};
use std::ops::Range;

use engine::batch::Record;

use super::{FieldFilter, FieldPath, TextSearch};
use crate::schema::DecodedRecord;

#[derive(Debug, Clone)]
pub struct Matcher {
    key: Option<TextSearch>,
    text: Option<TextSearch>,
    filters: Vec<FieldFilter>,
    decoding_error: OnceCell<String>,
    /// Fields of the filters that no record has had so far.
    unseen: RefCell<Vec<FieldPath>>,
    has_read: Cell<bool>,
}

impl Matcher {
    /// A record must meet all conditions.
    pub fn new(key: Option<&str>, text: Option<TextSearch>, filters: Vec<FieldFilter>) -> Matcher {
        Matcher {
            key: key.map(TextSearch::of_key),
            text,
            unseen: RefCell::new(filters.iter().flat_map(FieldFilter::paths).cloned().collect()),
            has_read: Cell::new(false),
            filters,
            decoding_error: OnceCell::new(),
        }
    }

    pub fn key(&self) -> Option<&[u8]> {
        self.key.as_ref().map(TextSearch::typed)
    }

    pub fn takes_all(&self) -> bool {
        self.key.is_none() && !self.reads_values()
    }

    pub fn reads_values(&self) -> bool {
        self.text.is_some() || !self.filters.is_empty()
    }

    pub fn takes(&self, record: &Record<'_>) -> bool {
        self.takes_decoded(record, &DecodedRecord::default())
    }

    /// Like [`Matcher::takes`], and also looks at the JSON. A key that is a string matches with and without its quotes.
    pub fn takes_decoded(&self, record: &Record<'_>, decoded: &DecodedRecord) -> bool {
        let key = decoded.texts()[0];
        let unquoted = key.and_then(|key| key.strip_prefix(b"\"")?.strip_suffix(b"\""));
        let mut forms = [record.key, key, unquoted].into_iter().flatten();
        if let Some(wanted) = &self.key
            && !forms.any(|form| wanted.is_all_of(form))
        {
            return false;
        }
        self.has_read.set(true);
        self.unseen
            .borrow_mut()
            .retain(|path| !path.is_in(record, decoded));
        let is_taken =
            self.has_text(record, decoded) && self.filters.iter().all(|filter| filter.takes(record, decoded));
        if let Some(value) = decoded.value.as_ref().filter(|_| !is_taken)
            && let Err(why) = &value.json
        {
            self.decoding_error
                .get_or_init(|| format!("schema {}: {why}", value.schema));
        }
        is_taken
    }

    fn has_text(&self, record: &Record<'_>, decoded: &DecodedRecord) -> bool {
        let Some(text) = &self.text else {
            return true;
        };
        let has = |bytes: Option<&[u8]>, json| bytes.is_some_and(|bytes| text.is_in(bytes, json));
        let [key, value] = decoded.texts();
        has(record.value, value)
            || has(record.key, key)
            || record
                .headers
                .iter()
                .any(|header| has(Some(header.key), None) || has(header.value, None))
    }

    /// False if the decompressed records of a batch cannot hold a match. Most batches of a search end here, without being parsed.
    pub fn may_take_any(&self, records: &[u8]) -> bool {
        let may_match = || {
            self.text.iter().all(|text| text.may_be_in(records))
                && self.filters.iter().all(|filter| filter.may_take_any(records))
        };
        // The warning of a missing field is true only if no batch with that field was skipped.
        self.key.iter().all(|key| key.may_be_in(records)) && (!self.unseen.borrow().is_empty() || may_match())
    }

    /// Where the text first occurs.
    pub fn find_text(&self, bytes: &[u8]) -> Option<Range<usize>> {
        self.text.as_ref()?.find(bytes)
    }

    /// The names of the filters' fields that no record has had. `None` before the first record.
    pub fn unseen_fields(&self) -> Option<Vec<String>> {
        let names = || self.unseen.borrow().iter().map(FieldPath::name).collect();
        self.has_read.get().then(names)
    }

    /// Goes on with a search whose earlier part has left these [`Matcher::unseen_fields`].
    pub fn resume(&self, unseen_fields: &[&str]) {
        self.has_read.set(true);
        let is_unseen = |path: &FieldPath| unseen_fields.contains(&path.name().as_str());
        self.unseen.borrow_mut().retain(is_unseen);
    }

    pub fn warning(&self) -> Option<String> {
        self.decoding_warning().or_else(|| self.field_warning())
    }

    /// A warning if a record was rejected whose value could not be decoded.
    pub fn decoding_warning(&self) -> Option<String> {
        let why = self.decoding_error.get()?;
        Some(format!(
            "matches may be missing, because some values could not be decoded by {why}"
        ))
    }

    /// A warning if a filter names a field that no record had, although all could be decoded. A later record can end it.
    pub fn field_warning(&self) -> Option<String> {
        let unseen = self
            .unseen_fields()
            .filter(|_| self.decoding_error.get().is_none())?;
        let name = unseen.first()?;
        Some(format!(
            "no record that was read has the field {name}; a nested field needs its whole path, like customer.city"
        ))
    }
}
