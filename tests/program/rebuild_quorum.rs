//! `ringlog cluster rebuild-quorum`. It refuses a metadata log that any process has open for writing, so each run needs its own
//! process: the child of another test holds a copy of all descriptors of this one until its `exec`.

use std::fs;
use std::path::Path;

use metadata::store::kraft::Survivor;
use types::{BrokerId, UuidText};

use crate::commands::ringlog;

#[track_caller]
fn rebuild(dir: &Path, flags: &[&str]) {
    let mut command = ringlog();
    command.args(["cluster", "rebuild-quorum", "--confirm", "--node-id=1"]);
    command.args(["--store=quorum://1@127.0.0.1:9192", "--data-dir"]);
    let output = command.arg(dir).args(flags).output().expect("the command starts");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// Breaks in production: the log has another directory id than the next start, and no voter can vote any more.
#[test]
fn the_log_has_the_directory_id() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    rebuild(dir, &["--found"]);
    // Like a directory of Kafka before 3.7: with metadata, but without a directory id.
    fs::remove_file(dir.join("ringlog-first-start")).unwrap();
    let properties = dir.join("meta.properties");
    fs::write(&properties, "version=1\ncluster.id=c\nnode.id=1\n").unwrap();
    rebuild(dir, &[]);
    let survivor = Survivor::open(dir, "c").unwrap();
    let voters = survivor.voters.expect("it names the only one");
    let named = UuidText(voters.get(BrokerId(1)).unwrap().key.directory.0).to_string();
    let kept = fs::read_to_string(&properties).unwrap();
    assert!(
        kept.contains(&format!("directory.id={named}\n")),
        "{named}: {kept}"
    );
}
