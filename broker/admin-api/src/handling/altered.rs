//! Shared by AlterConfigs and IncrementalAlterConfigs: one result per resource, in the order of the request.

use api::handling::control_error::code_and_message;
use api::handling::reply::text;
use api::request::Call;
use kafka_protocol::protocol::StrBytes;
use metadata::controller::{AlteredResource, ApiError};

use super::config_permission;

/// The result for one resource.
pub struct Altered {
    pub resource_type: i8,
    pub name: StrBytes,
    pub code: i16,
    pub message: Option<StrBytes>,
}

/// Splits resources into those whose configs the client may alter, and the results for the others.
pub fn permitted<T>(
    call: &Call,
    resources: impl Iterator<Item = T>,
    key: impl Fn(&T) -> (i8, &str),
) -> (Vec<T>, Vec<Altered>) {
    let (mut permitted, mut denied) = (Vec::new(), Vec::new());
    for resource in resources {
        let (resource_type, name) = key(&resource);
        match config_permission::authorize(call, resource_type, name) {
            Ok(()) => permitted.push(resource),
            Err(code) => denied.push(Altered {
                resource_type,
                name: text(name),
                code: code.code(),
                message: None,
            }),
        }
    }
    (permitted, denied)
}

/// The controller's results. If it rejected the whole request, its error is repeated for every resource in
/// `asked`.
pub fn results(asked: Vec<(i8, String)>, answered: Result<Vec<AlteredResource>, ApiError>) -> Vec<Altered> {
    let one = |resource_type, name: String, result| {
        let (code, message) = code_and_message(result);
        Altered {
            resource_type,
            name: text(name),
            code,
            message,
        }
    };
    match answered {
        Ok(results) => results
            .into_iter()
            .map(|altered| one(altered.resource_type, altered.name, altered.result))
            .collect(),
        Err(error) => asked
            .into_iter()
            .map(|(resource_type, name)| one(resource_type, name, Err(error.clone())))
            .collect(),
    }
}
