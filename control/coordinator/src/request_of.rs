//! Ties the type of a request to the type of its response.

use types::ErrorCode;

use crate::Coordinator;

/// A request to the coordinator `C`. Its type determines the type of the response, so a caller matches no variants.
pub trait RequestOf<C: Coordinator> {
    type Response;

    fn into_request(self) -> C::Request;

    /// Takes the response out of its variant.
    ///
    /// # Errors
    /// UNKNOWN_SERVER_ERROR, if it is the response to another type of request. That is a bug, and is logged.
    fn response(response: C::Response) -> Result<Self::Response, ErrorCode>;
}

/// Implements [`RequestOf`]. A row is `value: Type => the request, variant of the response => its content`.
macro_rules! request_of {
    ($coordinator:ty: $($value:tt: $type:ty => $request:expr, $variant:path => $response:ty;)*) => {$(
        #[allow(unused_parens)]
        impl $crate::RequestOf<$coordinator> for $type {
            type Response = $response;

            fn into_request(self) -> <$coordinator as $crate::Coordinator>::Request {
                let $value = self;
                $request
            }

            fn response(
                response: <$coordinator as $crate::Coordinator>::Response,
            ) -> Result<$response, types::ErrorCode> {
                match response {
                    $variant(response) => Ok(response),
                    other => Err($crate::request_of::mismatch(&other)),
                }
            }
        }
    )*};
}
pub(crate) use request_of;

#[cold]
pub(crate) fn mismatch(response: &dyn std::fmt::Debug) -> ErrorCode {
    tracing::error!(?response, "unexpected type of response from a coordinator");
    ErrorCode::UnknownServerError
}
