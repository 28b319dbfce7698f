//! Access control entries: created, refused, deleted.

use super::*;
use crate::acl::{ANY, AclBinding, AclFilter};
use types::ErrorCode;

fn binding(name: &str) -> AclBinding {
    AclBinding {
        resource_type: 2,
        resource_name: name.to_owned(),
        pattern_type: 3,
        principal: "User:alice".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    }
}

fn everything() -> AclFilter {
    AclFilter {
        resource_type: ANY,
        resource_name: None,
        pattern_type: ANY,
        principal: None,
        host: None,
        operation: ANY,
        permission_type: ANY,
    }
}

impl Cluster {
    fn create_acls(&mut self, bindings: Vec<AclBinding>) -> Result<Vec<Result<(), ErrorCode>>, ApiError> {
        match self.call(Request::CreateAcls(CreateAcls { bindings }))? {
            Response::CreateAcls(results) => {
                let results = results.into_iter();
                Ok(results.map(|result| result.map_err(|error| error.code)).collect())
            }
            other => panic!("{other:?}"),
        }
    }

    fn delete_acls(
        &mut self,
        filters: Vec<AclFilter>,
    ) -> Result<Vec<Result<Vec<AclBinding>, ErrorCode>>, ApiError> {
        match self.call(Request::DeleteAcls(DeleteAcls { filters }))? {
            Response::DeleteAcls(results) => {
                let results = results.into_iter();
                Ok(results.map(|result| result.map_err(|error| error.code)).collect())
            }
            other => panic!("{other:?}"),
        }
    }
}

/// Breaks in production: an operator repeats a command, and a later removal leaves one of two entries.
#[test]
fn an_entry_is_created_once() {
    let mut cluster = Cluster::new(1, "");
    let created = cluster.create_acls(vec![binding("t"), binding("t")]);
    assert_eq!(created, Ok(vec![Ok(()), Ok(())]));
    let offset = cluster.image.position().offset;
    assert_eq!(cluster.create_acls(vec![binding("t")]), Ok(vec![Ok(())]));
    assert_eq!(
        (cluster.image.acls().len(), cluster.image.position().offset),
        (1, offset)
    );
    assert_eq!(
        cluster.delete_acls(vec![everything()]),
        Ok(vec![Ok(vec![binding("t")])])
    );
    assert!(cluster.image.acls().is_empty());
}

/// Breaks in production: an entry with a mistake is stored, and nobody notices that it protects nothing.
#[test]
fn invalid_entries_are_refused() {
    let mut cluster = Cluster::new(1, "");
    let with = |change: fn(&mut AclBinding)| {
        let mut binding = binding("t");
        change(&mut binding);
        binding
    };
    let invalid = vec![
        with(|binding| binding.resource_type = 1),
        with(|binding| binding.pattern_type = 2),
        with(|binding| binding.operation = 1),
        with(|binding| binding.permission_type = 0),
        with(|binding| binding.resource_name = String::new()),
        with(|binding| binding.resource_type = 4),
        with(|binding| binding.principal = "alice".to_owned()),
        with(|binding| binding.host = "x".repeat(40_000)),
    ];
    let count = invalid.len();
    let bindings = invalid.into_iter().chain([binding("good")]).collect();
    let results = cluster.create_acls(bindings).expect("results");
    assert_eq!(results[..count], vec![Err(ErrorCode::InvalidRequest); count]);
    assert_eq!((results[count], cluster.image.acls().len()), (Ok(()), 1));
}

/// Breaks in production: one request occupies the controller for seconds, or half of the entries are deleted.
#[test]
fn too_many_entries_are_refused_as_a_whole() {
    let mut cluster = Cluster::new(1, "");
    let names = |range: std::ops::Range<i32>| range.map(|index| binding(&format!("t{index}"))).collect();
    let refused = cluster.create_acls(names(0..10_001)).map_err(|error| error.code);
    assert_eq!(refused, Err(ErrorCode::PolicyViolation));
    cluster.create_acls(names(0..10_000)).expect("created");
    cluster.create_acls(names(10_000..10_001)).expect("created");
    let refused = cluster
        .delete_acls(vec![everything()])
        .map_err(|error| error.code);
    assert_eq!(refused, Err(ErrorCode::PolicyViolation));
    assert_eq!(cluster.image.acls().len(), 10_001);
    let one = AclFilter {
        resource_name: Some("t1".to_owned()),
        ..everything()
    };
    let unknown = AclFilter {
        operation: 99,
        ..everything()
    };
    let deleted = cluster.delete_acls(vec![one.clone(), unknown, one]);
    assert_eq!(
        deleted,
        Ok(vec![
            Ok(vec![binding("t1")]),
            Err(ErrorCode::InvalidRequest),
            Ok(vec![binding("t1")])
        ])
    );
    let repeated = cluster.delete_acls(vec![everything(); 5]);
    assert_eq!(
        repeated.map_err(|error| error.code),
        Err(ErrorCode::PolicyViolation)
    );
    assert_eq!(cluster.image.acls().len(), 10_000);
}

/// Breaks in production: a denial with a mistyped network is stored, and protects nothing.
#[test]
fn a_network_must_be_valid() {
    let hosts = [
        "10.0.0.0/8",
        "2001:db8::/32",
        "name",
        "10.0.0.0/33",
        "example.com/8",
        "",
    ];
    let bindings = hosts.map(|host| AclBinding {
        host: host.to_owned(),
        ..binding("t")
    });
    let invalid = Err(ErrorCode::InvalidRequest);
    assert_eq!(
        Cluster::new(1, "").create_acls(bindings.into()),
        Ok(vec![Ok(()), Ok(()), Ok(()), invalid, invalid, invalid])
    );
}
