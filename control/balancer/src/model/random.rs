//! Pseudo-random numbers, the same in every run.

pub struct Random(u64);

impl Random {
    pub fn new(seed: u64) -> Random {
        Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15).max(1))
    }

    pub fn below(&mut self, limit: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 % limit as u64) as usize
    }

    pub fn between(&mut self, low: f64, high: f64) -> f64 {
        low + (high - low) * self.below(10_000) as f64 / 10_000.0
    }

    /// Chooses `count` different broker ids from 1 to `last`.
    pub fn brokers(&mut self, count: usize, last: usize) -> Vec<i32> {
        let mut free: Vec<i32> = (1..=last as i32).collect();
        (0..count.min(last))
            .map(|_| free.swap_remove(self.below(free.len())))
            .collect()
    }
}
