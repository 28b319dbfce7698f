//! The switch for planted bugs. They prove that a test finds mistakes.

/// Declares an `enum Bug` and its switch. Each bug stands in one list, and each list belongs to the hunt or to the schedules that
/// must find its bugs. Without the feature `planted-bugs` of its crate, the compiler removes every planted bug.
#[macro_export]
macro_rules! planted_bugs {
    ($($(#[$list_doc:meta])* $list:ident { $($(#[$doc:meta])* $bug:ident,)* })*) => {
        /// A possible implementation mistake.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Bug {
            $($($(#[$doc])* $bug,)*)*
        }

        impl Bug {
            /// The bugs of all lists.
            pub const ALL: &[Bug] = &[$($(Bug::$bug,)*)*];
            $($(#[$list_doc])* pub const $list: &[Bug] = &[$(Bug::$bug,)*];)*
        }

        #[cfg(any(test, feature = "planted-bugs"))]
        pub use switch::{assert_fails_with, assert_found, is, is_any, plant};
        #[cfg(not(any(test, feature = "planted-bugs")))]
        pub use switched_off::{is, is_any};

        #[cfg(not(any(test, feature = "planted-bugs")))]
        mod switched_off {
            use super::Bug;

            #[inline(always)]
            pub const fn is(_: Bug) -> bool {
                false
            }

            #[inline(always)]
            pub const fn is_any() -> bool {
                false
            }
        }

        #[cfg(any(test, feature = "planted-bugs"))]
        mod switch {
            use std::cell::Cell;

            use super::Bug;

            thread_local! {
                static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
            }

            /// Whether this bug is planted on this thread.
            pub fn is(bug: Bug) -> bool {
                PLANTED.get() == Some(bug)
            }

            pub fn is_any() -> bool {
                PLANTED.get().is_some()
            }

            /// Plants one bug on this thread, or removes it.
            pub fn plant(bug: Option<Bug>) {
                PLANTED.set(bug);
            }

            /// Asserts that a schedule passes without the bug, and that with the bug it panics with a message that contains `loss`.
            pub fn assert_found(bug: Bug, schedule: fn(), loss: &str) {
                schedule();
                assert_fails_with(bug, schedule, loss);
            }

            /// The second half of [`assert_found`], for a long schedule that is also a test of its own.
            pub fn assert_fails_with(bug: Bug, schedule: fn(), loss: &str) {
                plant(Some(bug));
                let outcome = std::panic::catch_unwind(schedule);
                plant(None);
                let Err(panic) = outcome else {
                    panic!("the schedule of {bug:?} passes with that bug");
                };
                let formatted = panic.downcast_ref::<String>().map(String::as_str);
                let message = formatted.or_else(|| panic.downcast_ref::<&str>().copied());
                let is_loss = message.is_some_and(|message| message.contains(loss));
                assert!(is_loss, "{bug:?}: expected \"{loss}\", found {message:?}");
            }
        }
    };
}
