//! Bugs that can be switched on, to prove that the tests find them. Without the feature `planted-bugs` all of this
//! compiles away.

types::planted_bugs! {
    /// The scenario `mirror` of clusters finds these.
    OF_MIRROR {
        /// The mirror appends behind records that the source has lost.
        SourceDivergenceIgnored,
        /// The mirror starts over when the source's retention has overtaken it.
        GapErasesMirror,
        /// The mirror follows a topic that was deleted and created again.
        ReplacedSourceFollowed,
        /// A promotion ends before all in-sync replicas have the source's end.
        PromotedWhileBehind,
        /// A compacted mirror only truncates, although its removed records have replaced older values.
        CompactedMirrorTruncated,
    }
}
