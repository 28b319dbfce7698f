//! Validates strings and numbers.

use super::validator::{Outcome, Validator, check_count, fail};
use crate::json::budget::steps_for;
use crate::json::graph::{NumberRules, StringRules};
use crate::json::place::{quoted, shortened};
use crate::value::{Decimal, Number};

impl Validator<'_> {
    pub fn string(&mut self, rules: &StringRules, text: &str) -> Outcome {
        self.spend(steps_for(text))?;
        check_count(text.chars().count(), rules.length, "characters")?;
        match &rules.pattern {
            Some(pattern) if self.patterns.find(pattern, text, &mut self.budget) == Some(false) => fail(
                format!("the string does not match the pattern {}", quoted(pattern)),
            ),
            _ => Ok(()),
        }
    }

    pub fn number(&mut self, rules: &NumberRules, steps: usize, number: &Number) -> Outcome {
        self.spend((steps + number.as_str().len()) / 4)?;
        let value = number.to_decimal();
        let expected =
            |wanted: &str| fail(format!("expected {wanted}, found {}", shortened(number.as_str())));
        if rules.integer && !value.is_whole() {
            return expected("an integer");
        }
        type Limit<'a> = (Option<&'a Decimal>, fn(&Decimal, &Decimal) -> bool, &'a str);
        let limits: [Limit<'_>; 7] = [
            (
                rules.minimum.as_ref().filter(|_| rules.minimum_excluded),
                Decimal::gt,
                "more than",
            ),
            (
                rules.maximum.as_ref().filter(|_| rules.maximum_excluded),
                Decimal::lt,
                "less than",
            ),
            (rules.minimum.as_ref(), Decimal::ge, "at least"),
            (rules.maximum.as_ref(), Decimal::le, "at most"),
            (rules.exclusive_minimum.as_ref(), Decimal::gt, "more than"),
            (rules.exclusive_maximum.as_ref(), Decimal::lt, "less than"),
            (
                rules.multiple_of.as_ref(),
                Decimal::is_multiple_of,
                "a multiple of",
            ),
        ];
        for (limit, holds, words) in limits {
            if let Some(limit) = limit.filter(|limit| !holds(&value, limit)) {
                return expected(&format!("{words} {}", shortened(&limit.to_string())));
            }
        }
        Ok(())
    }
}
