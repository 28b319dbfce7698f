//! Tells the directories of earlier releases from those that this release began or took over from Kafka.
//!
//! Earlier releases ignored some settings that are rejected now. Their brokers must survive the upgrade with unchanged files,
//! at the first start and at every later one. Only the other directories get the file, so an old one never changes its kind.

use std::path::Path;

use config::Settings;
use engine::directory::TOPIC_IDS;
use engine::journal::JOURNAL_DIR;
use reactor::disk;

use super::store_mark;

const FILE: &str = "ringlog-first-release";

/// Removes the settings that only earlier releases accept, if one of them made the first log directory. Logs each as an error.
pub fn excuse_earlier_release(settings: &mut Settings) {
    let dir = settings.first_log_dir();
    if !is_of_earlier_release(&dir) {
        return;
    }
    for problem in settings.remove_formerly_ignored() {
        tracing::error!(
            "{problem}. The setting is ignored as before, because an earlier release made {}",
            dir.display()
        );
    }
}

/// Records this release in a new directory. Call it before the broker writes the files that reveal an earlier one.
pub(super) fn write(dir: &Path) {
    if was_used(dir) || disk::exists(&dir.join(FILE)) {
        return;
    }
    // A broker starts on a full disk, too. Without the file it is only more lenient.
    if let Err(error) = disk::write_atomic(
        &dir.join(FILE),
        concat!(env!("CARGO_PKG_VERSION"), "\n").as_bytes(),
    ) {
        tracing::warn!(dir = %dir.display(), %error, "cannot write {FILE}");
    }
}

pub fn is_of_earlier_release(dir: &Path) -> bool {
    was_used(dir) && !disk::exists(&dir.join(FILE))
}

/// Whether ringlog has served the directory: a stop leaves the topic ids, and a crash the journal. Kafka writes none of these.
fn was_used(dir: &Path) -> bool {
    let traces = [TOPIC_IDS, JOURNAL_DIR, store_mark::FILE];
    traces.iter().any(|name| disk::exists(&dir.join(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn starts(dir: &Path) -> bool {
        let mut settings = Settings::default();
        settings
            .add_flag("--data-dir", &dir.display().to_string())
            .unwrap();
        settings.add_pair("principal.builder.class=a.B").unwrap();
        excuse_earlier_release(&mut settings);
        config::BrokerConfig::from_settings(settings).is_ok()
    }

    /// Breaks in production: a broker survives its upgrade, and stays down after its next restart.
    #[test]
    fn a_directory_keeps_its_kind() {
        for trace in [TOPIC_IDS, JOURNAL_DIR, store_mark::FILE] {
            let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
            std::fs::write(old.path().join(trace), "").unwrap();
            std::fs::write(new.path().join("meta.properties"), "Kafka's").unwrap();
            for _start in 0..3 {
                assert!(starts(old.path()) && !starts(new.path()), "{trace}");
                write(old.path());
                write(new.path());
                std::fs::write(new.path().join(trace), "").unwrap();
            }
        }
    }
}
