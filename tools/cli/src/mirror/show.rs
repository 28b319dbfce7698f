//! Parts that the outputs of the mirror commands share.

use operations::mirror::findings::Finding;
use serde_json::Value;

use crate::output::{Style, View};
use crate::target::Target;

/// Prints the JSON, or the text that `fill` adds.
pub fn print(target: &Target, json: &Value, fill: impl FnOnce(&mut View)) {
    if target.json {
        return View::json(json).print();
    }
    let mut view = View::text();
    fill(&mut view);
    view.print();
}

/// A paragraph for each.
pub fn findings(view: &mut View, findings: &[Finding]) {
    for finding in findings {
        view.line(&[]);
        for (at, line) in finding.lines().iter().enumerate() {
            let style = if at == 0 { finding.style } else { Style::Plain };
            view.line(&[(style, line)]);
        }
    }
}

/// Commands that the user may run next, each below its purpose.
pub fn steps(view: &mut View, steps: &[(&str, String)]) {
    view.line(&[]);
    for (purpose, command) in steps {
        view.line(&[(Style::Plain, purpose)]);
        view.line(&[(Style::Plain, "  "), (Style::Heading, command)]);
    }
}
