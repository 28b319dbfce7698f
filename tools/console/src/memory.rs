//! Data that the pages keep between the requests of one session. It ends with the session, and no other user sees it.

use std::any::Any;
use std::cell::RefCell;
use std::rc::Rc;

#[derive(Default)]
pub struct Memory(RefCell<Vec<Rc<dyn Any>>>);

impl Memory {
    /// The session's one value of this type. The type bounds its own size.
    pub fn of<T: Default + 'static>(&self) -> Rc<T> {
        let mut values = self.0.borrow_mut();
        let found = values.iter().find_map(|value| value.clone().downcast().ok());
        found.unwrap_or_else(|| {
            let value = Rc::<T>::default();
            values.push(value.clone());
            value
        })
    }
}
