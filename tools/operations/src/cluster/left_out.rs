//! Brokers that have not answered a question to all of them.

use client::AskError;
use serde_json::{Value, json};

pub fn warnings(missing: &[(i32, AskError)]) -> Vec<String> {
    let warning = |(broker, error): &(i32, AskError)| format!("broker {broker} is left out: {error}");
    missing.iter().map(warning).collect()
}

pub fn json(missing: &[(i32, AskError)]) -> Value {
    let entry = |(broker, error): &(i32, AskError)| json!({"broker": broker, "error": error.to_string()});
    missing.iter().map(entry).collect()
}
