//! The calls that the mirrors and the balancer take.

use balancer::{BalanceRequest, BalanceResponse};
use coordinator::VisibleTopics;
use mirror::{MirrorRequest, MirrorResponse};

use crate::ServiceHandle;

pub type MirrorHandle = ServiceHandle<MirrorCall, MirrorResponse>;
pub type BalanceHandle = ServiceHandle<BalanceCall, BalanceResponse>;

pub struct MirrorCall {
    pub request: MirrorRequest,
    /// A refusal names only these topics.
    pub visible_topics: VisibleTopics,
}

pub struct BalanceCall {
    pub request: BalanceRequest,
    /// Another broker has taken this one for the controller. The request is not forwarded again.
    pub is_forwarded: bool,
}
