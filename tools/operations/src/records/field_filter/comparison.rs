//! Compares one value of a record with the value of a condition.

use std::cmp::Ordering;

use schemas::value::{Decimal, Value};

use super::moment::{Moment, split_default_zone};
use crate::records::json_escapes::JsonEscapes;
use crate::records::json_path::Leaf;
use crate::records::needle::{Case, Needle, fold};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operator {
    Equal(Case),
    Contains,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// A name or a value in a condition.
pub struct Word {
    pub text: String,
    /// Quotes take the special meaning from a number, from `null` and from `key`.
    pub is_quoted: bool,
}

#[derive(Debug, Clone)]
pub struct Comparison {
    operator: Operator,
    text: Needle,
    escapes: JsonEscapes,
    /// The nearest double, and the exact value.
    number: Option<(f64, Decimal)>,
    moment: Option<Moment>,
    /// How far times without a zone are ahead of UTC.
    shift_ms: i64,
    is_null: bool,
}

impl Comparison {
    pub fn new(operator: Operator, value: &Word) -> Comparison {
        let case = match operator {
            Operator::Equal(case) => case,
            _ => Case::Ignore,
        };
        let bare = (!value.is_quoted).then_some(value.text.as_str());
        let compares_times = !matches!(operator, Operator::Equal(Case::Match) | Operator::Contains);
        let zoned = split_default_zone(&value.text).filter(|_| compares_times);
        let (text, shift_ms) = zoned.unwrap_or((&value.text, 0));
        Comparison {
            operator,
            text: Needle::new(text.as_bytes(), case),
            escapes: JsonEscapes::of(text, case),
            number: bare.and_then(|text| text.parse().ok().zip(decimal(text))),
            moment: Moment::parse(text.as_bytes(), shift_ms).filter(|_| compares_times),
            shift_ms,
            is_null: bare.is_some_and(|text| text.eq_ignore_ascii_case("null")),
        }
    }

    pub fn holds_for(&self, leaf: Leaf<'_>) -> bool {
        let is_equality = matches!(self.operator, Operator::Equal(_));
        let (bytes, is_text) = match &leaf {
            Leaf::Missing | Leaf::Null => return self.is_null && is_equality,
            Leaf::Text(text) => (&**text, true),
            Leaf::Token(token) => (*token, false),
        };
        let order_in_time = self
            .moment
            .and_then(|moment| Moment::parse(bytes, self.shift_ms)?.compare(moment));
        // Protobuf's JSON has integers of 64 bits as strings, so a string is ordered as a number, too.
        let order = || match self.number {
            _ if order_in_time.is_some() => order_in_time,
            Some(_) => self.order_of_number(bytes),
            None => is_text.then(|| self.order_of_text(bytes)),
        };
        match self.operator {
            Operator::Equal(_) if self.is_null => false,
            Operator::Equal(_) if order_in_time.is_some() => order().is_some_and(Ordering::is_eq),
            Operator::Equal(_) if self.number.is_some() && !is_text => order().is_some_and(Ordering::is_eq),
            Operator::Equal(_) => self.text.equals(bytes),
            // An object, a whole value and a header still have their escapes.
            Operator::Contains => {
                self.text.is_in(bytes)
                    || self
                        .escapes
                        .resolve(bytes)
                        .is_some_and(|bytes| self.text.is_in(&bytes))
            }
            Operator::Less => order().is_some_and(Ordering::is_lt),
            Operator::LessOrEqual => order().is_some_and(Ordering::is_le),
            Operator::Greater => order().is_some_and(Ordering::is_gt),
            Operator::GreaterOrEqual => order().is_some_and(Ordering::is_ge),
        }
    }

    /// False if no value among these bytes can pass. It parses nothing.
    pub fn may_hold_in(&self, bytes: &[u8]) -> bool {
        let needs_text = match self.operator {
            Operator::Equal(_) => self.number.is_none() && self.moment.is_none() && !self.is_null,
            operator => operator == Operator::Contains,
        };
        !needs_text || self.text.is_in(bytes) || self.escapes.may_be_in(bytes)
    }

    fn order_of_number(&self, bytes: &[u8]) -> Option<Ordering> {
        let (nearest, exact) = self.number.as_ref()?;
        let text = str::from_utf8(bytes).ok()?;
        // Ids above 2^53 share their double with their neighbours.
        let exactly = || decimal(text).map_or(Ordering::Equal, |found| found.cmp(exact));
        Some(text.parse::<f64>().ok()?.partial_cmp(nearest)?.then_with(exactly))
    }

    fn order_of_text(&self, bytes: &[u8]) -> Ordering {
        // One more character than the condition has decides the order.
        let mut start = bytes[..bytes.len().min(self.text.bytes().len() + 4)].to_vec();
        fold(&mut start);
        start.as_slice().cmp(self.text.bytes())
    }
}

fn decimal(text: &str) -> Option<Decimal> {
    match Value::parse(text) {
        Ok(Value::Number(number)) => Some(number.to_decimal()),
        _ => None,
    }
}
