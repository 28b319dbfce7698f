//! Bugs that can be switched on, to prove that the tests find them. Without the feature `planted-bugs` all of this
//! compiles away.

types::planted_bugs! {
    /// The property tests find these in the plans.
    OF_PLANNER {
        /// COPIES: a move leaves out the other replicas that are out of sync.
        ReplicaDropped,
        /// RACKS: rebalancing puts two replicas into one rack.
        RacksIgnored,
        /// CORDON: a cordoned log directory gets a replica.
        CordonIgnored,
    }

    /// The property tests find these in the conduct of the balancer.
    OF_STEERING {
        /// FEW: all planned moves start at once.
        MovesUnlimited,
        /// ENDS: a move whose lag does not shrink runs for ever.
        StalledMoveKept,
        /// STABLE: rebalancing goes on while brokers restart.
        RestartsIgnored,
        /// FRESH: a broker gets replicas although its report is old.
        OldReportTrusted,
        /// COOLDOWN: a partition that has just moved is moved again for rebalancing.
        CooldownIgnored,
    }

    /// The scenario `balance` of clusters finds these, and so do the property tests.
    OF_CLUSTERS {
        /// OUTAGE: the replicas of a broker are replaced as soon as it is down.
        HealsBeforeDead,
        /// OUTAGE: replicas are replaced while many brokers are down.
        HealsInMassOutage,
        /// OPERATOR: a partition that an operator has assigned gets no cooldown.
        OperatorMoveUndone,
        /// ROOM: moves start and continue whatever the free space of their target.
        RoomIgnored,
    }
}
