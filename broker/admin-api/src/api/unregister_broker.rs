//! UnregisterBroker: removes a broker that will not come back (KIP-631).

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::request::{Call, Outcome};
use kafka_protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use metadata::controller::UnregisterBroker;
use shard::Shard;
use types::{AclOperation, BrokerId, ResourceType};

pub static API: Api = Api::new(64, "UnregisterBroker", (0, 0), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: UnregisterBrokerRequest = call.decode()?;
    let unregister = UnregisterBroker {
        broker_id: BrokerId(request.broker_id.0),
    };
    let result = call.control(&shard, unregister).await;
    let (code, message) = code_and_message(result);
    call.reply(
        &UnregisterBrokerResponse::default()
            .with_error_code(code)
            .with_error_message(message),
    )
}
