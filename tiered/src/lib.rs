//! Tiered storage: old records of a partition in a bucket.
