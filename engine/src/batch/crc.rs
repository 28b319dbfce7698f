//! CRC-32C (Castagnoli), the checksum of batches. The only place that names the library.
//! The library uses CRC instructions if the processor has them.

pub use ::crc32c::{crc32c, crc32c_append};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agrees_with_rfc_3720() {
        // Vectors of RFC 3720 B.4. With another polynomial, every foreign client would report corruption.
        assert_eq!(crc32c(&[0; 32]), 0x8a91_36aa);
        assert_eq!(crc32c(&[0xff; 32]), 0x62a8_ab43);
        let ascending: Vec<u8> = (0..32).collect();
        assert_eq!(crc32c(&ascending), 0x46dd_794e);
        let (front, back) = ascending.split_at(7);
        assert_eq!(crc32c_append(crc32c(front), back), 0x46dd_794e);
    }
}
