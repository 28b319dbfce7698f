//! The points at which a quorum may have continued from a backup. Unlike the records around them, they outlast snapshots.
//!
//! Restored voters use offsets and epochs a second time. But their first controller is a process that has just started, and each such
//! controller adds a random mark to a list. So a replica that lacks a mark among its committed records has another history.

use config::STORE_STARTS;
use types::Offset;

use super::config_state;
use crate::image::ClusterImage;
use crate::record::Record;

/// So many marks stay below the 32,767 bytes that Kafka allows in a config.
const STARTS_MAX: usize = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QuorumStart {
    /// The base offset of the batch that has added the mark.
    pub(crate) offset: Offset,
    pub(crate) random: u32,
}

impl QuorumStart {
    /// The record that adds this mark to those of the image.
    pub(crate) fn record(self, image: &ClusterImage) -> Record {
        let earlier = parse(config_state::entry(image, STORE_STARTS).unwrap_or_default());
        let starts = [self].into_iter().chain(earlier).take(STARTS_MAX);
        let words = Vec::from_iter(starts.map(|start| format!("{}:{:08x}", start.offset.0, start.random)));
        config_state::record(STORE_STARTS, Some(words.join(",")))
    }

    /// The marks in the records of a batch or a snapshot, the newest first.
    pub(crate) fn all_in(records: &[Record]) -> impl Iterator<Item = QuorumStart> {
        let list = records.iter().find_map(|record| match record {
            Record::Config(config) if config.name == STORE_STARTS && config.resource_name.is_empty() => {
                config.value.as_deref()
            }
            _ => None,
        });
        parse(list.unwrap_or_default())
    }
}

fn parse(list: &str) -> impl Iterator<Item = QuorumStart> {
    list.split(',').filter_map(|word| {
        let (offset, random) = word.split_once(':')?;
        Some(QuorumStart {
            offset: Offset(offset.parse().ok()?),
            random: u32::from_str_radix(random, 16).ok()?,
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a controller in a crash loop fills the metadata, or the list loses its newest marks.
    #[test]
    fn the_list_keeps_the_newest_marks() {
        let start = |offset| QuorumStart {
            offset: Offset(offset),
            random: 0xab,
        };
        let listed = Vec::from_iter((1..=STARTS_MAX).rev().map(|offset| format!("{offset}:000000ab")));
        let full = config_state::record(STORE_STARTS, Some(listed.join(",")));
        let (image, _) = ClusterImage::empty("c").apply(&[full]).expect("fits");
        let records = [start(5_000).record(&image)];
        let starts = Vec::from_iter(QuorumStart::all_in(&records));
        assert_eq!(
            (starts.len(), starts[0], starts[STARTS_MAX - 1]),
            (STARTS_MAX, start(5_000), start(2))
        );
    }
}
