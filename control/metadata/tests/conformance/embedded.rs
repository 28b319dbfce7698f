//! The embedded log.

use metadata::store::StoreConfig;

use crate::suite;
use crate::test_store::{TestStore, run};

#[test]
fn the_embedded_log_keeps_the_contract() {
    let dir = tempfile::tempdir().expect("dir");
    let path = dir.path().to_owned();
    let test_store = TestStore::new(1, move |_| StoreConfig::Embedded { dir: path.clone() });
    run(suite::one_member(&test_store));
}
