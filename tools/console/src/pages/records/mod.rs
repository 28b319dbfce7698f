//! The section Records: it finds, shows, follows, downloads, produces and resends the records of a topic.
//!
//! `query` reads what the user asks for, `read` gets the records within the bounds of `turns`, `schemas` and `decode` make
//! their bytes readable, and `markup` shows them. The other files are pages.

mod chunks;
mod cursor;
mod decode;
mod download;
mod list;
mod listing;
mod markup;
mod produce;
mod query;
mod read;
mod resend;
mod row;
mod schemas;
mod single;
mod tail;
mod toolbar;
mod topics;
mod turns;

use crate::route::{Section, route};

pub const SECTION: Section = Section {
    name: "Records",
    routes: &[
        route!(Records "records" => list::show),
        route!(Records "records-tail" => tail::follow),
        route!(Records "records-download" => download::lines),
        route!(Records "record" => single::show),
        route!(Records "record-download" => download::bytes),
        route!(Change "record-produce" => produce::write),
        route!(Records "record-resend" => resend::show),
        route!(Change "record-resend" => resend::write),
    ],
};
