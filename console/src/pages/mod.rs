//! The pages: one folder for each entry of the navigation.

mod access;
mod balance;
mod groups;
mod overview;
mod records;
mod topics;
mod transactions;

use crate::route::Section;

pub const SECTIONS: [&Section; 7] = [
    &overview::SECTION,
    &topics::SECTION,
    &records::SECTION,
    &groups::SECTION,
    &transactions::SECTION,
    &balance::SECTION,
    &access::SECTION,
];
