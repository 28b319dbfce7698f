//! Turns the flags of a command into a request of `operations`.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use operations::Choice;

/// Gives a struct of flags the method `request`. A field without a value is a copy of the flag with the same name.
macro_rules! request {
    ($flags:ident => $($rest:tt)*) => { request!($flags as flags => $($rest)*); };
    ($flags:ident as $this:ident => $module:ident::$request:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        impl $flags {
            pub(crate) fn request(&self) -> operations::$module::$request {
                let $this = self;
                operations::$module::$request { $($field: request!(@value $this.$field $(, $value)?)),* }
            }
        }
    };
    (@value $this:ident.$field:ident) => { $this.$field.clone() };
    (@value $this:ident.$field:ident, $value:expr) => { $value };
}
pub(crate) use request;

/// A request leaves out a flag that has its default, and so does its command line.
pub fn unless<T: PartialEq>(value: T, default: T) -> Option<T> {
    (value != default).then_some(value)
}

/// Accepts the words of a choice, and lists them in the help text.
pub fn one_of<T: Choice>() -> impl TypedValueParser<Value = T> {
    let find = |word: String| T::ALL.iter().copied().find(|choice| choice.word() == word);
    PossibleValuesParser::new(T::ALL.iter().map(|choice| choice.word()))
        .try_map(move |word| find(word).ok_or("unknown value"))
}

#[cfg(test)]
pub mod tests;
