//! One type per kind of number, so that an offset can never be passed as an epoch.
//!
//! Every type wraps the integer of the wire format (`.0`), with its order and its text. In all of them -1 is Kafka's
//! "none", here `NONE`.

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($int:ty)) => {
        $(#[$doc])*
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, serde::Serialize, serde::Deserialize)]
        pub struct $name(pub $int);

        impl $name {
            /// Kafka's "none": -1 on the wire and on disk.
            pub const NONE: $name = $name(-1);

            /// False for "none" and all other negative numbers.
            pub const fn is_some(self) -> bool {
                self.0 >= 0
            }
        }

        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self.0)
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                self.0.fmt(f)
            }
        }

        impl From<$int> for $name {
            fn from(value: $int) -> Self {
                $name(value)
            }
        }
    };
}

pub(crate) use number;
