//! A range of offsets for each of some partitions, written like `0:100-150,3:7-9`.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::ops::Range;
use std::str::FromStr;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ranges(pub BTreeMap<i32, Range<i64>>);

impl FromStr for Ranges {
    type Err = String;

    fn from_str(text: &str) -> Result<Ranges, String> {
        let mut ranges = BTreeMap::new();
        for part in text.split(',') {
            let (partition, offsets) =
                range(part).ok_or("expected PARTITION:FROM-UNTIL, like 0:100-150,3:7-9")?;
            if ranges.insert(partition, offsets).is_some() {
                return Err(format!("partition {partition} has two ranges"));
            }
        }
        Ok(Ranges(ranges))
    }
}

fn range(text: &str) -> Option<(i32, Range<i64>)> {
    let (partition, offsets) = text.split_once(':')?;
    let (from, until) = offsets.split_once('-')?;
    let (partition, offsets) = (partition.parse().ok()?, from.parse().ok()?..until.parse().ok()?);
    (offsets.start <= offsets.end).then_some((partition, offsets))
}

impl Display for Ranges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0
            .iter()
            .enumerate()
            .try_for_each(|(at, (partition, offsets))| {
                let comma = if at == 0 { "" } else { "," };
                write!(f, "{comma}{partition}:{}-{}", offsets.start, offsets.end)
            })
    }
}
