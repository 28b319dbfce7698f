//! ringlog's own request for mirrors, the balancer, the metadata store and checks before a stop. It has a row like Kafka's APIs, but is not in the table.

use std::rc::Rc;

use api::Api;
use api::request::{Call, Outcome};
use net::activity::{self, Question};
use net::connection::Reply;
use net::service_admin::{SERVICE_ADMIN, VERSION, response_frame};
use shard::Shard;
use types::{ErrorCode, Refusal};

use crate::handling::{balance, deleted_topics, mirror, stop_check, store};

pub static API: Api = Api::new(
    SERVICE_ADMIN,
    "ServiceAdmin",
    (VERSION, VERSION),
    |shard, call| Box::pin(answer(shard, call)),
)
.counting_entries();

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let question = Question::decode(&call.take_body());
    let context = &mut call.context;
    let json = match question {
        Some(Question::Mirror { request }) => {
            activity::encode(&mirror::answer(&shard, context, request).await)
        }
        Some(Question::Balance {
            request,
            is_forwarded,
        }) => balance::answer(&shard, context, request, is_forwarded).await,
        Some(Question::Store { action }) => activity::encode(&store::answer(&shard, context, action).await),
        Some(Question::Stop { stops }) => activity::encode(&stop_check::answer(&shard, context, stops).await),
        Some(Question::DeletedTopics { request }) => deleted_topics::answer(&shard, context, request).await,
        _ => activity::encode(&Err::<(), _>(Refusal::new(
            ErrorCode::InvalidRequest,
            "The request is malformed, too large, or of a newer version.",
        ))),
    };
    // This charges the client's quota. The response has no field for the delay.
    context.throttle_time_ms();
    Ok(Reply::Frame(response_frame(
        call.request.header.correlation_id,
        json,
    )))
}
