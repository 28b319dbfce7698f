//! Why a connection ended.

use std::borrow::Cow;
use std::io;

use crate::frame::FrameError;
use crate::header::HeaderError;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CloseReason {
    #[error("closed by the peer")]
    PeerClosed,
    #[error("closed by the peer in the middle of a request, {received} bytes of it received")]
    PeerClosedMidRequest { received: usize },
    #[error("{}", told(.0))]
    Frame(#[from] FrameError),
    #[error("{0}")]
    Header(#[from] HeaderError),
    #[error("idle")]
    Idle,
    #[error("no memory for its requests and answers within the limit")]
    NoMemory,
    /// To make room for a connection of another broker.
    #[error(
        "it was idle for the longest time when a connection of another broker came, and max.connections was reached"
    )]
    Displaced,
    /// The client has not authenticated.
    #[error("{0}")]
    Authentication(String),
    /// With the handler's reason.
    #[error("{0}")]
    Handler(Cow<'static, str>),
    #[error("a request's handler failed")]
    HandlerFailed,
    #[error("the broker shuts down")]
    Shutdown,
    #[error("{0}")]
    Io(io::ErrorKind),
}

/// Names the property, by which an operator knows the limit.
fn told(error: &FrameError) -> String {
    match error {
        FrameError::TooLarge { announced, max } => {
            format!("a request of {announced} bytes exceeds socket.request.max.bytes ({max})")
        }
        FrameError::Negative { .. } | FrameError::Tls | FrameError::Http => error.to_string(),
    }
}

impl CloseReason {
    /// Whether the broker has closed a connection that its client still wanted. The client's operator will look for
    /// the reason.
    pub fn is_refusal(&self) -> bool {
        match self {
            CloseReason::Frame(_)
            | CloseReason::Header(_)
            | CloseReason::NoMemory
            | CloseReason::Displaced
            | CloseReason::Authentication(_)
            | CloseReason::Handler(_)
            | CloseReason::HandlerFailed => true,
            CloseReason::PeerClosed
            | CloseReason::PeerClosedMidRequest { .. }
            | CloseReason::Idle
            | CloseReason::Shutdown
            | CloseReason::Io(_) => false,
        }
    }

    /// The label in metrics.
    pub fn label(&self) -> &'static str {
        match self {
            CloseReason::PeerClosed => "peer_closed",
            CloseReason::PeerClosedMidRequest { .. } => "peer_closed_mid_request",
            CloseReason::Frame(FrameError::Negative { .. }) => "frame_negative",
            CloseReason::Frame(FrameError::TooLarge { .. }) => "frame_too_large",
            CloseReason::Frame(FrameError::Tls) => "tls",
            CloseReason::Frame(FrameError::Http) => "http",
            CloseReason::Header(HeaderError::UnknownApi { .. }) => "unknown_api",
            CloseReason::Header(HeaderError::Malformed(_)) => "header_malformed",
            CloseReason::Idle => "idle",
            CloseReason::NoMemory => "no_memory",
            CloseReason::Displaced => "displaced",
            CloseReason::Authentication(_) => "login",
            CloseReason::Handler(_) => "handler",
            CloseReason::HandlerFailed => "handler_failed",
            CloseReason::Shutdown => "shutdown",
            CloseReason::Io(_) => "io",
        }
    }
}
