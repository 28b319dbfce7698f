//! Answers the question of `ringlog cluster check`: [`net::setup`].

use net::setup::BrokerSetup;
use node::access::RequestContext;
use node::machine::kernel;
use shard::{Shard, topic_config};
use types::{AclOperation, ErrorCode, ResourceType};

/// A guess. With fewer, a busy shard takes longer for many topics than the client waits. With more, its other clients wait.
pub(super) const TOPICS_PER_TURN: usize = 100;

pub async fn describe(shard: &Shard, context: &RequestContext) -> Result<BrokerSetup, ErrorCode> {
    context.require_on_cluster(AclOperation::Describe)?;
    context.require_on_cluster(AclOperation::DescribeConfigs)?;
    let (node, image) = (&shard.node, shard.image());
    let has_bucket = node.config.remote.is_some();
    let (mut has_hidden_topics, mut local_topics) = (false, Vec::new());
    for (index, topic) in image.topics().enumerate() {
        if index.is_multiple_of(TOPICS_PER_TURN) {
            reactor::yield_turn().await;
        }
        if !context.allows(AclOperation::Describe, ResourceType::Topic, &topic.name) {
            has_hidden_topics = true;
        } else if has_bucket
            && !topic.is_internal()
            && !topic_config::is_in_bucket(&node.config, &image, topic)
        {
            local_topics.push(topic.name.to_string());
        }
    }
    let files = reactor::background(reactor::file_use).await;
    let in_memory = node.log_dirs.disks().filter(|disk| disk.is_in_memory());
    let needs_tls = |demand| node.connector.transition().needs_tls(demand);
    Ok(BrokerSetup {
        findings: node
            .config
            .findings(&topic_config::view(node, &image), &needs_tls),
        open_files_max: files.ok().map(|files| files.limit),
        has_unsafe_kernel: kernel::may_hide_failed_writes(),
        directories_in_memory: in_memory.map(|disk| disk.path().display().to_string()).collect(),
        has_hidden_topics,
        local_topics: has_bucket.then_some(local_topics),
    })
}
