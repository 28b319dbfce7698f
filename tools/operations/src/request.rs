//! Declares requests. Each field names its flag, so the command line of a request cannot lack a field.

use std::fmt;
use std::ops::Deref;

use crate::CommandLine;

/// In place of a flag's name: the field is an operand.
pub const OPERAND: &str = "";
/// In place of a flag's name: the field's type names its own flags.
pub const FLATTEN: &str = "";

/// Declares a struct whose fields are arguments, in the order of the command line: `FIELD: TYPE => "FLAG"`.
///
/// With `: "COMMAND" -> OUTPUT` after its name, the struct is an [`Operation`](crate::Operation) that runs its method `ask`.
macro_rules! request {
    ($(#[$meta:meta])* pub struct $name:ident: $command:literal -> $output:ty { $($fields:tt)* }) => {
        request! { $(#[$meta])* pub struct $name { $($fields)* } }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                $crate::Argument::add_to(self, $crate::CommandLine::new($command), $crate::FLATTEN).fmt(f)
            }
        }

        impl $crate::Operation for $name {
            type Output = $output;

            fn run<'a>(
                &'a self,
                context: $crate::Context<'a>,
            ) -> futures_util::future::LocalBoxFuture<'a, Result<$crate::Answer<$output>, $crate::Error>> {
                Box::pin(async move { self.ask(&context).await })
            }
        }
    };
    ($(#[$meta:meta])* pub struct $name:ident { $($(#[$doc:meta])* $field:ident: $type:ty => $flag:expr),* $(,)? }) => {
        $(#[$meta])*
        pub struct $name { $($(#[$doc])* pub $field: $type),* }

        impl $crate::Argument for $name {
            fn add_to(&self, line: $crate::CommandLine, _: &'static str) -> $crate::CommandLine {
                $(let line = $crate::Argument::add_to(&self.$field, line, $flag);)*
                line
            }
        }
    };
}
pub(crate) use request;

/// Declares an enum that is a [`Choice`]: `VARIANT = "WORD"`.
macro_rules! choice {
    ($(#[$meta:meta])* pub enum $name:ident { $($variant:ident = $word:literal),* }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name { $($variant),* }

        impl $crate::Choice for $name {
            const ALL: &[Self] = &[$(Self::$variant),*];

            fn word(self) -> &'static str {
                match self { $(Self::$variant => $word),* }
            }
        }
    };
}
pub(crate) use choice;

/// One of a few words.
pub trait Choice: Copy + Send + Sync + 'static {
    const ALL: &[Self];

    fn word(self) -> &'static str;
}

/// A value with the text that the user has typed, so that the command line shows `-1h` or `50MB` and not a number.
#[derive(Debug, Clone, Default)]
pub struct Parsed<T> {
    pub text: String,
    pub value: T,
}

/// The content of the file or the standard input that a command reads. It may be a password, so it is never shown.
#[derive(Default)]
pub struct Input(pub String);

/// A flag that is always present.
pub struct Always;

impl<T> Parsed<T> {
    /// Turns a parser of values into one that also keeps the text.
    pub fn by<E>(parse: fn(&str) -> Result<T, E>) -> impl Fn(&str) -> Result<Parsed<T>, E> + Clone {
        move |text| {
            parse(text).map(|value| Parsed {
                text: text.to_owned(),
                value,
            })
        }
    }
}

impl<T> Deref for Parsed<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

/// The type of a request's field.
pub trait Argument {
    fn add_to(&self, line: CommandLine, flag: &'static str) -> CommandLine;
}

/// Adds one value: as an operand, or after its flag.
pub fn add(line: CommandLine, flag: &'static str, value: &dyn fmt::Display) -> CommandLine {
    match flag {
        OPERAND => line.operand(value),
        flag => line.option(flag, value),
    }
}

/// Implements [`Argument`] for types that are one value: `TYPE => TEXT`.
macro_rules! values {
    ($value:ident: $($type:ty => $text:expr),* $(,)?) => {$(
        impl Argument for $type {
            fn add_to(&self, line: CommandLine, flag: &'static str) -> CommandLine {
                let $value = self;
                add(line, flag, &$text)
            }
        }
    )*};
}

values! { value:
    String => value, u8 => value, u16 => value, u32 => value, u64 => value, i16 => value, i32 => value, i64 => value,
    std::net::IpAddr => value,
    std::path::PathBuf => value.display(),
    (String, String) => format!("{}={}", value.0, value.1),
    types::AclOperation => crate::acl::flag_value(value.name()),
    types::PatternType => crate::acl::flag_value(value.name()),
    types::Principal => value,
    types::ScramHash => types::SaslMechanism::Scram(*value).name(),
    schemas::Format => value.name().to_ascii_lowercase(),
    crate::schema::Version => value,
}

impl<T: Choice> Argument for T {
    fn add_to(&self, line: CommandLine, flag: &'static str) -> CommandLine {
        add(line, flag, &self.word())
    }
}

impl<T> Argument for Parsed<T> {
    fn add_to(&self, line: CommandLine, flag: &'static str) -> CommandLine {
        add(line, flag, &self.text)
    }
}

impl Argument for bool {
    fn add_to(&self, line: CommandLine, flag: &'static str) -> CommandLine {
        line.flag_if(*self, flag)
    }
}

impl Argument for Always {
    fn add_to(&self, line: CommandLine, flag: &'static str) -> CommandLine {
        line.flag(flag)
    }
}

impl Argument for Input {
    fn add_to(&self, line: CommandLine, _: &'static str) -> CommandLine {
        line
    }
}

impl<T: Argument> Argument for Option<T> {
    fn add_to(&self, line: CommandLine, flag: &'static str) -> CommandLine {
        self.iter().fold(line, |line, value| value.add_to(line, flag))
    }
}

impl<T: Argument> Argument for Vec<T> {
    fn add_to(&self, line: CommandLine, flag: &'static str) -> CommandLine {
        self.iter().fold(line, |line, value| value.add_to(line, flag))
    }
}
