//! Bugs that can be switched on, to prove that the simulation of clusters finds them. Without the feature `planted-bugs` this code is
//! compiled out.

types::planted_bugs! {
    /// The scenario `transactions` of clusters finds these.
    OF_TRANSACTIONS {
        /// A producer that was replaced ends the transaction of its successor.
        FormerEpochEnds,
        /// Consumers see the offsets of an open transaction.
        OffsetsVisibleBeforeCommit,
    }

    /// The scenario `shares` of clusters finds these.
    OF_SHARE_GROUPS {
        /// Records stay locked for a member that does not acknowledge them.
        LockNeverExpires,
        /// A member acknowledges a record that another member has got after its lock expired.
        LateAcknowledgementCounts,
        /// A former leader of a partition stores a share group's progress.
        FormerLeaderStores,
    }
}
