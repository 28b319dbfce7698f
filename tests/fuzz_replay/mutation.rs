//! Changes a seed in the ways that break parsers: lengths at their limits, missing ends, repeated and lost parts.

use engine::batch::crc;
use reactor::sim::Chance;

/// One mutation has up to this many changes. With more, few inputs would pass the first checks.
const CHANGES_MAX: usize = 4;
/// Longest part that is removed or repeated.
const PART_BYTES_MAX: usize = 64;

/// Limits of Kafka's big-endian integers and of its varints, and characters that end a field of a text.
const EDGES: [&[u8]; 16] = [
    &[0],
    &[1],
    &[0x7f],
    &[0x80],
    &[0xff],
    &[0x7f, 0xff],
    &[0xff, 0xff],
    &[0, 0, 0, 0],
    &[0x7f, 0xff, 0xff, 0xff],
    &[0xff, 0xff, 0xff, 0xff],
    &[0xff, 0xff, 0xff, 0xff, 0x07],
    &[0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff],
    &[0x80, 0, 0, 0, 0, 0, 0, 0],
    b"\r\n",
    b"-",
    b"9223372036854775807",
];

/// An endless series that depends only on the seed's bytes, so a new seed leaves the mutations of the others as they are.
pub struct Mutations<'s> {
    seed: &'s [u8],
    chance: Chance,
}

impl<'s> Mutations<'s> {
    pub fn of(seed: &'s [u8]) -> Self {
        let chance = Chance::new(crc::crc32c(seed).into());
        Mutations { seed, chance }
    }

    fn change(&mut self, input: &mut Vec<u8>) {
        let chance = &mut self.chance;
        let at = chance.index(input.len() + 1);
        let end = |bytes: usize| (at + bytes).min(input.len());
        let part = at..end(1 + chance.index(PART_BYTES_MAX));
        let edge = chance.pick(&EDGES);
        let (replaced, bytes) = match chance.below(10) {
            0 | 1 => (
                at..end(1),
                vec![input.get(at).unwrap_or(&0) ^ (1 << chance.below(8))],
            ),
            2 | 3 => (at..end(1), vec![chance.next_u64() as u8]),
            4 | 5 => (at..end(edge.len()), edge.to_vec()),
            6 => (at..at, edge.to_vec()),
            7 => (at..at, input[part].to_vec()),
            8 => (part, Vec::new()),
            _ => (at..input.len(), Vec::new()),
        };
        input.splice(replaced, bytes);
    }
}

impl Iterator for Mutations<'_> {
    type Item = Vec<u8>;

    fn next(&mut self) -> Option<Vec<u8>> {
        let mut input = self.seed.to_vec();
        for _ in 0..=self.chance.index(CHANGES_MAX) {
            self.change(&mut input);
        }
        Some(input)
    }
}
