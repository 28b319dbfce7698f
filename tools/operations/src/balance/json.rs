//! The balancer's status as the commands print it. Scripts rely on these keys, while the form on the wire may change.

use balancer::{DecommissionStatus, Obstacle, Status, StepStatus, Steps};
use serde_json::{Value, json};

pub fn status(status: &Status) -> Value {
    let settings = &status.settings;
    json!({
        "mode": settings.mode,
        "settings": {
            "dead_ms": settings.dead.as_millis() as u64,
            "window_ms": settings.window.as_millis() as u64,
            "bytes_per_second": settings.bytes_per_second,
            "disk_percent": settings.disk_percent,
        },
        "running": Value::from_iter(status.running.iter().map(step)),
        "planned": steps(&status.planned),
        "preview": status.preview.as_ref().map(steps),
        "decommissions": Value::from_iter(status.decommissions.iter().map(decommission)),
        "obstacles": Value::from_iter(status.obstacles.iter().map(obstacle)),
        "warnings": status.warnings,
    })
}

/// For `ringlog reassign --status`.
pub fn counts(status: &Status) -> Value {
    json!({
        "mode": status.settings.mode,
        "running": status.running.len(),
        "planned": status.planned.count,
        "decommissions": status.decommissions.len(),
        "obstacles": status.obstacles.len(),
    })
}

fn steps(steps: &Steps) -> Value {
    json!({"count": steps.count, "bytes": steps.bytes, "steps": Value::from_iter(steps.first.iter().map(step))})
}

fn step(step: &StepStatus) -> Value {
    let directory = step.directory.as_ref();
    let directory = directory.map(|(broker, path)| json!({"broker": broker, "path": path}));
    json!({
        "topic": step.topic,
        "partition": step.partition,
        "goal": step.goal.name(),
        "reason": step.reason,
        "from": step.from,
        "to": step.to,
        "directory": directory,
        "bytes": step.bytes,
        "copied_bytes": step.copied_bytes,
    })
}

fn decommission(order: &DecommissionStatus) -> Value {
    json!({
        "broker": order.broker,
        "directories": order.directories,
        "up": order.is_up,
        "replicas": order.replica_count,
        "bytes": order.bytes,
    })
}

fn obstacle(obstacle: &Obstacle) -> Value {
    let partitions = obstacle.partitions.iter();
    let partitions = partitions.map(|(topic, index)| json!({"topic": topic, "partition": index}));
    json!({
        "goal": obstacle.goal.name(),
        "cause": obstacle.cause,
        "broker": obstacle.broker,
        "message": obstacle.message,
        "transient": obstacle.cause.is_transient(),
        "partition_count": obstacle.partition_count,
        "partitions": Value::from_iter(partitions),
    })
}

#[cfg(test)]
mod tests {
    use super::super::fixtures;
    use super::*;

    /// Breaks in production: a field of the API is renamed, and the scripts that read the status fail.
    #[test]
    fn the_keys_are_those_of_the_manual() {
        let found = status(&Status {
            running: vec![fixtures::step()],
            decommissions: vec![fixtures::order(4, &["/b"], 3)],
            obstacles: vec![fixtures::obstacle(Some(4))],
            ..Status::default()
        });
        let expected = json!({
            "mode": "off",
            "settings": {"dead_ms": 1_800_000, "window_ms": 600_000, "bytes_per_second": 52_428_800, "disk_percent": 80},
            "running": [{
                "topic": "t", "partition": 0, "goal": "decommission", "reason": "broker 4 leaves", "from": [4], "to": [4],
                "directory": {"broker": 4, "path": "/a"}, "bytes": 1000, "copied_bytes": 10,
            }],
            "planned": {"count": 0, "bytes": 0, "steps": []},
            "preview": null,
            "decommissions": [{"broker": 4, "directories": ["/b"], "up": true, "replicas": 3, "bytes": 3000}],
            "obstacles": [{
                "goal": "decommission", "cause": "no_room", "broker": 4, "message": "No broker has room.", "transient": false,
                "partition_count": 2, "partitions": [{"topic": "t", "partition": 1}],
            }],
            "warnings": [],
        });
        assert_eq!(found, expected);
    }
}
