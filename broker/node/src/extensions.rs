//! Shared state whose types belong to the crates above, such as certificates or the mailbox of the mirrors.
//!
//! A field of [`Node`](crate::Node) would make the data plane depend on those crates.

use std::any::{Any, type_name};

/// At most one value of each type. The broker adds them all before its shards start.
#[derive(Debug, Default)]
pub struct Extensions(Vec<Box<dyn Any + Send + Sync>>);

impl Extensions {
    pub fn with<T: Any + Send + Sync>(mut self, value: T) -> Extensions {
        debug_assert!(self.find::<T>().is_none(), "two values of {}", type_name::<T>());
        self.0.push(Box::new(value));
        self
    }

    /// # Panics
    /// If no value of this type was added.
    pub fn get<T: Any>(&self) -> &T {
        let found = self.find();
        found.unwrap_or_else(|| panic!("the broker's start has added no {}", type_name::<T>()))
    }

    fn find<T: Any>(&self) -> Option<&T> {
        self.0.iter().find_map(|value| value.downcast_ref())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: every client's connection panics when it looks up the settings of its listener.
    #[test]
    fn a_value_is_found_by_its_type() {
        let extensions = Extensions::default().with(7u32).with("text");
        assert_eq!(*extensions.get::<&str>(), "text");
        assert_eq!(*extensions.get::<u32>(), 7);
    }
}
