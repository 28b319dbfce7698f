//! The pages: one folder or file for each entry of the navigation.

mod access;
mod balance;
mod clients;
mod groups;
mod mirrors;
mod overview;
mod records;
mod schemas;
mod topics;
mod transactions;

use crate::route::Section;

pub const SECTIONS: [&Section; 10] = [
    &overview::SECTION,
    &topics::SECTION,
    &records::SECTION,
    &schemas::SECTION,
    &groups::SECTION,
    &transactions::SECTION,
    &clients::SECTION,
    &balance::SECTION,
    &mirrors::SECTION,
    &access::SECTION,
];
