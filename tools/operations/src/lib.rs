//! The operations that the commands and the console share. The crate parses no flags, reads no files and prints nothing.
//!
//! An [`Operation`] is a typed request, such as [`topic::Create`]. It displays as the command line that does the same, and its
//! [`Answer`] has the typed result and the JSON of that command. `cli` builds a request from flags, and the console from a form.

pub mod acl;
pub mod addresses;
pub mod arguments;
pub mod audit;
pub mod balance;
pub mod bare_time;
pub mod cluster;
mod command_line;
pub mod configs;
pub mod duration;
mod error;
pub mod group;
pub mod mirror;
pub mod number;
mod operation;
pub mod quota;
pub mod reassign;
pub mod records;
mod request;
pub mod schema;
mod style;
mod table;
pub mod time;
pub mod topic;
pub mod transaction;
mod typed_time;
pub mod units;
pub mod user;

pub use command_line::{CommandLine, Quoted};
pub use error::Error;
use operation::if_shown;
pub use operation::{Answer, Context, Operation, listed};
pub use request::{Always, Choice, Input, Parsed};
use request::{Argument, FLATTEN, OPERAND, choice, request};
pub use style::{Medium, Style};
pub use table::Table;
