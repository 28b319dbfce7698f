//! Tests the program `ringlog` as processes, with its own commands as the clients. They need no other program, and no root.

mod broker;
mod commands;
mod crashes;
mod ptrace;
mod rebuild_quorum;
mod waiting;
mod watchdog_end;
