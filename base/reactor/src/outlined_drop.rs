//! Keeps the destructor of a large type in the crate that creates it.

#![allow(unsafe_code, reason = "drops a value by hand")]

use std::mem::ManuallyDrop;
use std::ops::Deref;

/// A value that is dropped through a function pointer. Access costs nothing.
///
/// Each optimised crate that may drop a value generates the destructors of all its parts again. For the state of a shard, which every
/// task refers to, those are thousands of functions.
pub struct OutlinedDrop<T> {
    value: ManuallyDrop<T>,
    drop: unsafe fn(&mut ManuallyDrop<T>),
}

impl<T> From<T> for OutlinedDrop<T> {
    fn from(value: T) -> Self {
        OutlinedDrop {
            value: ManuallyDrop::new(value),
            drop: ManuallyDrop::drop,
        }
    }
}

impl<T> Deref for OutlinedDrop<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> Drop for OutlinedDrop<T> {
    fn drop(&mut self) {
        // SAFETY: the function is `ManuallyDrop::drop`. Only this call drops the value, and nothing can use it afterwards.
        unsafe { (self.drop)(&mut self.value) }
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;

    use super::*;

    /// Breaks in production: a closed log keeps its files and its memory.
    #[test]
    fn the_value_is_dropped_once() {
        let counted = Rc::new(());
        let outlined = OutlinedDrop::from(counted.clone());
        assert_eq!(Rc::strong_count(&outlined), 2);
        drop(outlined);
        assert_eq!(Rc::strong_count(&counted), 1);
    }
}
