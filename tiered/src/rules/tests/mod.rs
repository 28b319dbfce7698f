//! Stories of one partition. The world checks after each write and deletion that the manifest is valid and names no missing object.

mod backups;
mod failures;
mod retention;
mod uploads;
mod world;
