//! The partition of a record by the hash of its key, as Kafka's Java client and librdkafka choose it.

use std::fmt;
use std::str::FromStr;

/// The values of librdkafka's property `partitioner`. Those that end with `Random` spread the records without a key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Partitioner {
    /// The default of Kafka's Java client.
    #[default]
    Murmur2Random,
    Murmur2,
    /// CRC-32, the default of librdkafka. It also spreads the records with an empty key.
    ConsistentRandom,
    Consistent,
    /// The default of Sarama.
    Fnv1aRandom,
    Fnv1a,
    Random,
}

impl Partitioner {
    pub const ALL: [Partitioner; 7] = [
        Partitioner::Murmur2Random,
        Partitioner::Murmur2,
        Partitioner::ConsistentRandom,
        Partitioner::Consistent,
        Partitioner::Fnv1aRandom,
        Partitioner::Fnv1a,
        Partitioner::Random,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Partitioner::Murmur2Random => "murmur2_random",
            Partitioner::Murmur2 => "murmur2",
            Partitioner::ConsistentRandom => "consistent_random",
            Partitioner::Consistent => "consistent",
            Partitioner::Fnv1aRandom => "fnv1a_random",
            Partitioner::Fnv1a => "fnv1a",
            Partitioner::Random => "random",
        }
    }

    /// The partition of a key among `count` of them. `None`: any partition will do.
    pub fn partition(self, key: Option<&[u8]>, count: usize) -> Option<usize> {
        let hash = match self {
            Partitioner::Murmur2Random => murmur2(key?),
            Partitioner::Murmur2 => murmur2(key.unwrap_or_default()),
            Partitioner::ConsistentRandom => crc32(key.filter(|key| !key.is_empty())?),
            Partitioner::Consistent => crc32(key.unwrap_or_default()),
            Partitioner::Fnv1aRandom => fnv1a(key?),
            Partitioner::Fnv1a => fnv1a(key.unwrap_or_default()),
            Partitioner::Random => return None,
        };
        Some(hash as usize % count.max(1))
    }
}

impl FromStr for Partitioner {
    type Err = String;

    fn from_str(name: &str) -> Result<Partitioner, String> {
        let found = Partitioner::ALL.into_iter().find(|one| one.name() == name);
        found.ok_or_else(|| {
            format!(
                "expected one of {}",
                Partitioner::ALL.map(Partitioner::name).join(", ")
            )
        })
    }
}

impl fmt::Display for Partitioner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The partition of a key among `count` of them, for Kafka's Java client.
pub fn partition_of_key(key: &[u8], count: usize) -> usize {
    Partitioner::Murmur2
        .partition(Some(key), count)
        .unwrap_or_default()
}

/// The checksum of zlib, and not the CRC-32C of record batches.
fn crc32(bytes: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum()
}

/// The 32-bit FNV-1a. librdkafka and Sarama read it as a signed number, and take its absolute value.
fn fnv1a(bytes: &[u8]) -> u32 {
    let step = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
    bytes.iter().fold(0x811c_9dc5, step).cast_signed().unsigned_abs()
}

/// The 32-bit MurmurHash2 with the seed of Kafka's clients, over little-endian words. They drop the sign bit, in `Utils.toPositive`.
fn murmur2(bytes: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const M: u32 = 0x5bd1_e995;
    let mut hash = SEED ^ bytes.len() as u32;
    let (words, rest) = bytes.as_chunks();
    for word in words {
        let mut k = u32::from_le_bytes(*word).wrapping_mul(M);
        k ^= k >> 24;
        hash = hash.wrapping_mul(M) ^ k.wrapping_mul(M);
    }
    if !rest.is_empty() {
        hash ^= rest.iter().rev().fold(0, |k, byte| k << 8 | u32::from(*byte));
        hash = hash.wrapping_mul(M);
    }
    hash ^= hash >> 13;
    hash = hash.wrapping_mul(M);
    (hash ^ hash >> 15) & 0x7fff_ffff
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_hash_as_kafkas_clients_hash_them() {
        // Otherwise a key's records would be spread over two partitions, and its order lost. Values of UtilsTest in Kafka.
        let cases: [(&[u8], i32); 6] = [
            (b"21", -973_932_308),
            (b"foobar", -790_332_482),
            (b"a-little-bit-long-string", -985_981_536),
            (b"a-little-bit-longer-string", -1_486_304_829),
            (b"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
            (b"abc", 479_470_107),
        ];
        for (key, hash) in cases {
            assert_eq!(murmur2(key) as i32, hash & i32::MAX);
        }
        assert!(partition_of_key(b"21", 7) < 7);
        assert_eq!(partition_of_key(b"21", 0), 0);
    }

    /// Breaks in production: a tombstone reaches another partition than its key, and deletes nothing.
    #[test]
    fn keys_hash_as_librdkafka_hashes_them() {
        assert_eq!(crc32(b"123456789"), 0xcbf4_3926);
        assert_eq!(fnv1a(b"foobar"), 0xbf9c_f968_u32.wrapping_neg());
        let spreads = |key| Partitioner::ALL.map(|one| one.partition(key, 7).is_none());
        assert_eq!(spreads(None), [true, false, true, false, true, false, true]);
        assert_eq!(
            spreads(Some(b"")),
            [false, false, true, false, false, false, true]
        );
    }
}
