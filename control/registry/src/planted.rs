//! Bugs that can be switched on, to prove that the simulation of clusters finds them. Without the feature `planted-bugs` this code is
//! compiled out.

types::planted_bugs! {
    /// The scenario of the schema registry finds these.
    OF_REGISTRY {
        /// After a hard delete of the newest schema, the next schema gets its id.
        HardDeleteForgetsHighestId,
        /// The writer decides from its copy as it is, and appends without comparing the log's end.
        WriterIgnoresLogEnd,
        /// A broker answers 404 from its copy, without catching up with the leader.
        NotFoundWithoutCatchingUp,
        /// The writer answers as soon as its own log has the records.
        AnsweredBeforeCommit,
        /// A leader rejects a record whose schema id its broker has not learned yet.
        RecordRejectedWithoutCatchingUp,
        /// A batch is appended while an earlier one of its connection waits for the registry.
        BatchOvertakesLookUp,
    }

    /// Only a copy that is loaded from a compacted log shows these.
    OF_COMPACTION {
        /// A hard delete does not store the highest id.
        HighestIdNotStored,
    }
}
