//! The schema registry's state under records and requests, one a line. A record of `_schemas` is a key that
//! begins with `{`, a tab and a value; without the tab it is a tombstone. A request is `METHOD TARGET BODY`.

use registry::{AllowAll, Request, Route, Server, State};
use schemas::value::Value;

pub fn run(bytes: &[u8]) {
    let mut state = State::default();
    for line in bytes.split(|byte| *byte == b'\n') {
        if line.starts_with(b"{") {
            let mut parts = line.splitn(2, |byte| *byte == b'\t');
            let _skipped = state.replay(parts.next().unwrap_or_default(), parts.next());
        } else {
            answer(&mut state, line);
        }
    }
}

fn answer(state: &mut State, line: &[u8]) {
    let mut parts = line.splitn(3, |byte| *byte == b' ');
    let [method, target] = std::array::from_fn(|_| String::from_utf8_lossy(parts.next().unwrap_or_default()));
    let request = Request::new(&method, &target, parts.next().unwrap_or_default());
    let Ok(route) = Route::parse(&request) else { return };
    let outcome = state.answer(&route, &AllowAll, &Server::default());
    let is_success = outcome.response.status < 300;
    assert!(outcome.records.is_empty() || (route.is_write() && is_success));
    if !is_success {
        let error = Value::parse(&String::from_utf8_lossy(&outcome.response.body)).expect("an error is JSON");
        assert!(error.get("error_code").is_some());
    }
    for record in &outcome.records {
        state
            .replay(&record.key, record.value.as_deref())
            .expect("the registry reads its own records");
    }
}
