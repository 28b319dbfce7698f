//! Zigzag varints, the numbers inside records (protobuf's sint32 and sint64).

use bytes::BufMut;

use super::error::RecordFault;

/// The bytes of a record that are still to be read. Each read takes bytes from the front, and fails at the end.
#[derive(Copy, Clone, Debug)]
pub(super) struct Cursor<'a>(pub &'a [u8]);

impl<'a> Cursor<'a> {
    pub(super) fn byte(&mut self) -> Result<u8, RecordFault> {
        let (byte, rest) = self.0.split_first().ok_or(RecordFault::Truncated)?;
        self.0 = rest;
        Ok(*byte)
    }

    pub(super) fn take(&mut self, length: i32) -> Result<&'a [u8], RecordFault> {
        let fault = RecordFault::Length {
            length,
            available: self.0.len(),
        };
        let Ok(count) = usize::try_from(length) else {
            return Err(fault);
        };
        let Some((taken, rest)) = self.0.split_at_checked(count) else {
            return Err(fault);
        };
        self.0 = rest;
        Ok(taken)
    }

    /// Reads at most five bytes. Rejects a fifth byte that does not fit 32 bits: Kafka would drop its high bits, other
    /// clients would not.
    #[inline(always)]
    pub(super) fn varint(&mut self) -> Result<i32, RecordFault> {
        let value = self.unsigned()?;
        if value > u64::from(u32::MAX) {
            Err(RecordFault::Varint)
        } else {
            Ok(unzigzag(value) as i32)
        }
    }

    /// Reads at most ten bytes.
    #[inline(always)]
    pub(super) fn varlong(&mut self) -> Result<i64, RecordFault> {
        self.unsigned().map(unzigzag)
    }

    /// Two bytes cover the lengths of records below 8 KiB.
    #[inline(always)]
    fn unsigned(&mut self) -> Result<u64, RecordFault> {
        let value;
        (value, self.0) = match *self.0 {
            [low @ ..0x80, ref rest @ ..] => (u64::from(low), rest),
            [low, high @ ..0x80, ref rest @ ..] => (u64::from(low & 0x7f) | u64::from(high) << 7, rest),
            _ => self.long()?,
        };
        Ok(value)
    }

    /// Returns a number of any length, and the bytes after it.
    #[inline(never)]
    fn long(mut self) -> Result<(u64, &'a [u8]), RecordFault> {
        let mut value = 0;
        for shift in (0..=63).step_by(7) {
            let byte = self.byte()?;
            let bits = u64::from(byte & 0x7f);
            if shift == 63 && byte > 1 {
                return Err(RecordFault::Varint);
            }
            value |= bits << shift;
            if byte < 0x80 {
                return Ok((value, self.0));
            }
        }
        Err(RecordFault::Varint)
    }
}

fn unzigzag(value: u64) -> i64 {
    (value >> 1) as i64 ^ -((value & 1) as i64)
}

fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

pub(super) fn put_varint(out: &mut impl BufMut, value: i64) {
    let mut rest = zigzag(value);
    while rest >= 0x80 {
        out.put_u8(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.put_u8(rest as u8);
}

pub(super) fn varint_bytes(value: i64) -> usize {
    let bits = 64 - (zigzag(value) | 1).leading_zeros() as usize;
    bits.div_ceil(7)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(0), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn varints_round_trip_with_the_computed_length(value: i64) {
            let mut bytes = Vec::new();
            put_varint(&mut bytes, value);
            prop_assert_eq!(bytes.len(), varint_bytes(value));
            let mut cursor = Cursor(&bytes);
            prop_assert_eq!(cursor.varlong(), Ok(value));
            prop_assert!(cursor.0.is_empty());
            let read = Cursor(&bytes).varint();
            match i32::try_from(value) {
                Ok(small) => prop_assert_eq!(read, Ok(small)),
                Err(_) => prop_assert_eq!(read, Err(RecordFault::Varint)),
            }
        }
    }

    #[test]
    fn varints_without_an_end_are_rejected() {
        // A run of continuation bytes must end at the type's size, not at the end of the batch.
        assert_eq!(Cursor(&[0x80; 20]).varlong(), Err(RecordFault::Varint));
        assert_eq!(Cursor(&[0x80; 20]).varint(), Err(RecordFault::Varint));
        assert_eq!(Cursor(&[0x80; 3]).varint(), Err(RecordFault::Truncated));
        assert_eq!(Cursor(&[0xff, 0xff, 0xff, 0xff, 0x0f]).varint(), Ok(i32::MIN));
        assert_eq!(
            Cursor(&[0xff, 0xff, 0xff, 0xff, 0x1f]).varint(),
            Err(RecordFault::Varint)
        );
    }
}
