//! One file per API, and its row in [`ROWS`].

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod delete_groups;
mod describe_groups;
mod describe_transactions;
mod end_txn;
mod find_coordinator;
mod heartbeat;
mod init_producer_id;
mod join_group;
mod leave_group;
mod list_groups;
mod list_transactions;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod share_group_describe;
mod share_group_heartbeat;
mod share_group_offsets;
mod share_group_state;
mod streams_group_describe;
mod streams_group_heartbeat;
mod sync_group;
mod txn_offset_commit;
mod write_txn_markers;

use api::Api;

pub static ROWS: &[&Api] = &[
    &offset_commit::API,
    &offset_fetch::API,
    &find_coordinator::API,
    &join_group::API,
    &heartbeat::API,
    &leave_group::API,
    &sync_group::API,
    &describe_groups::API,
    &list_groups::API,
    &init_producer_id::API,
    &add_partitions_to_txn::API,
    &add_offsets_to_txn::API,
    &end_txn::API,
    &write_txn_markers::API,
    &txn_offset_commit::API,
    &delete_groups::API,
    &offset_delete::API,
    &describe_transactions::API,
    &list_transactions::API,
    &consumer_group_heartbeat::API,
    &consumer_group_describe::API,
    &share_group_heartbeat::API,
    &share_group_describe::API,
    &share_group_state::INITIALIZE,
    &share_group_state::READ,
    &share_group_state::WRITE,
    &share_group_state::DELETE,
    &share_group_state::SUMMARY,
    &streams_group_heartbeat::API,
    &streams_group_describe::API,
    &share_group_offsets::DESCRIBE,
    &share_group_offsets::ALTER,
    &share_group_offsets::DELETE,
];
