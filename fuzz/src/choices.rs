//! Turns the bytes of an input into decisions.

/// The bytes of an input, read from the front. After the end every choice is 0.
pub struct Choices<'d> {
    data: &'d [u8],
}

impl<'d> Choices<'d> {
    pub fn new(data: &'d [u8]) -> Self {
        Choices { data }
    }

    pub fn is_over(&self) -> bool {
        self.data.is_empty()
    }

    pub fn byte(&mut self) -> u8 {
        match self.data.split_first() {
            Some((first, rest)) => {
                self.data = rest;
                *first
            }
            None => 0,
        }
    }

    /// A number below `sides`.
    pub fn below(&mut self, sides: usize) -> usize {
        usize::from(self.byte()) % sides.max(1)
    }

    /// A number from 0 to `last`. Uses two bytes, so a large range has 65,536 possible values.
    pub fn up_to(&mut self, last: i64) -> i64 {
        let choice = i64::from(u16::from_be_bytes([self.byte(), self.byte()]));
        if last < i64::from(u16::MAX) {
            choice % (last.max(0) + 1)
        } else {
            last / i64::from(u16::MAX) * choice
        }
    }
}
