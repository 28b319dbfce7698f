//! Ties the type of a client's request to the controller to the type of its response.

use metadata::acl::AclBinding;
use metadata::controller::*;

/// A request to the controller. Its type determines the type of the response, so a handler matches no variants.
pub trait ControllerRequest {
    type Response;

    fn into_request(self) -> Request;

    /// Takes the response out of its variant. Returns the response to another type of request as the error.
    fn response(response: Response) -> Result<Self::Response, Response>;
}

/// A row names a request, whose variants in [`Request`] and [`Response`] have the same name, and the response's content.
macro_rules! requests {
    ($($name:ident $(($content:ident))? -> $response:ty;)*) => {$(
        impl ControllerRequest for $name {
            type Response = $response;

            fn into_request(self) -> Request {
                Request::$name(self)
            }

            fn response(response: Response) -> Result<$response, Response> {
                match response {
                    Response::$name $(($content))? => Ok({ $($content)? }),
                    other => Err(other),
                }
            }
        }
    )*};
}

requests! {
    CreateTopics(results) -> Vec<NamedResult<CreatedTopic>>;
    AutoCreateTopics(results) -> Vec<NamedResult<CreatedTopic>>;
    DeleteTopics(results) -> Vec<DeletedTopic>;
    CreatePartitions(results) -> Vec<NamedResult<()>>;
    AlterConfigs(results) -> Vec<AlteredResource>;
    IncrementalAlterConfigs(results) -> Vec<AlteredResource>;
    ElectLeaders(results) -> Vec<ElectedPartition>;
    AlterPartitionReassignments(results) -> Vec<ReassignedPartition>;
    UpdateFeatures(results) -> Vec<NamedResult<()>>;
    AlterClientQuotas(results) -> Vec<Result<(), ApiError>>;
    CreateAcls(results) -> Vec<Result<(), ApiError>>;
    DeleteAcls(results) -> Vec<Result<Vec<AclBinding>, ApiError>>;
    AlterUserScramCredentials(results) -> Vec<NamedResult<()>>;
    CreateDelegationToken(token) -> DelegationTokenState;
    RenewDelegationToken(token) -> DelegationTokenState;
    ExpireDelegationToken(token) -> DelegationTokenState;
    UnregisterBroker -> ();
}
