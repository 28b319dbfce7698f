//! Ties the type of a request to the type of its response.

use crate::ErrorCode;

/// The content of a variant of the enum `Request`. Its type determines the type of the response, so a caller matches no variants.
pub trait RequestOf<Request> {
    /// The enum of all responses.
    type Any;
    type Response;

    fn into_request(self) -> Request;

    /// Takes the response out of its variant.
    ///
    /// # Errors
    /// UNKNOWN_SERVER_ERROR, if it is the response to another type of request. That is a bug, and is logged.
    fn response(response: Self::Any) -> Result<Self::Response, ErrorCode>;
}

/// Implements [`RequestOf`] for the enums `Request` and `Response` of the calling module.
///
/// A row is `value: Type => the request, pattern of the response => its content: Type`.
#[macro_export]
macro_rules! request_of {
    ($($value:tt: $type:ty => $request:expr, $variant:pat => $content:tt: $response:ty;)*) => {
        #[cold]
        fn mismatch(response: &Response) -> $crate::ErrorCode {
            tracing::error!(?response, "the response belongs to another type of request");
            $crate::ErrorCode::UnknownServerError
        }

        $(
            #[allow(unused_parens)]
            impl $crate::RequestOf<Request> for $type {
                type Any = Response;
                type Response = $response;

                fn into_request(self) -> Request {
                    let $value = self;
                    $request
                }

                fn response(response: Response) -> Result<$response, $crate::ErrorCode> {
                    match response {
                        $variant => Ok($content),
                        other => Err(mismatch(&other)),
                    }
                }
            }
        )*
    };
}
