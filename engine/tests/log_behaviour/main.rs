//! A partition's log on a real disk: the guarantees for producers, consumers and operators.

mod append_and_read;
mod commit;
mod compaction;
mod history;
mod producers;
mod recovery;
mod repair;
mod retention;
mod scrub;
mod skipped;
mod support;
mod tier;
mod timestamps;
mod transaction_index;
mod transactions;
