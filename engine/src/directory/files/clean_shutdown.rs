//! `.kafka_cleanshutdown`: the last file that a stopping broker writes, and the first that a starting broker removes.

use std::path::Path;

use crate::directory::data_directory::{DirectoryError, write};

pub(crate) const FILE: &str = ".kafka_cleanshutdown";

pub(crate) fn mark(log_dir: &Path, broker_epoch: i64) -> Result<(), DirectoryError> {
    write(&log_dir.join(FILE), encode(broker_epoch).as_bytes())
}

/// The content of the file, as Kafka writes it.
fn encode(broker_epoch: i64) -> String {
    format!("{{\"version\":0,\"brokerEpoch\":{broker_epoch}}}")
}

/// The broker epoch, if the file has one. Older versions of Kafka write an empty file, which also marks a clean
/// shutdown.
pub(crate) fn broker_epoch(bytes: &[u8]) -> Option<i64> {
    let text = std::str::from_utf8(bytes).ok()?;
    let (_, value) = text.split_once("\"brokerEpoch\"")?;
    let value = value.trim_start().strip_prefix(':')?.trim_start();
    let digits = value
        .find(|c: char| !c.is_ascii_digit() && c != '-')
        .unwrap_or(value.len());
    value.get(..digits)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_broker_epoch_is_read_back() {
        assert_eq!(encode(7), "{\"version\":0,\"brokerEpoch\":7}");
        assert_eq!(broker_epoch(encode(7).as_bytes()), Some(7));
        assert_eq!(broker_epoch(b"{ \"brokerEpoch\" : -1 , \"version\":0}"), Some(-1));
        assert_eq!(broker_epoch(b""), None);
    }
}
