//! Estimates the duration of a run. Steps that depend on the machine have the seconds that they took on two virtual cores.

use super::broker::Contender;
use super::options::{Options, Scale};
use super::row::Row;
use super::stage::Stage;
use super::turn;
use std::time::Duration;

/// Formatting Kafka's storage, and starting it.
const KAFKA_START_S: f64 = 14.0;
/// Filling a topic with large batches.
const FILL_BYTES_PER_S: f64 = 250e6;

pub fn duration(options: &Options) -> Duration {
    let scale = &options.scale;
    let mut stages: Vec<Stage> = options.rows.iter().filter_map(|row| row.stage()).collect();
    stages.dedup();
    let in_turns = options.rows.iter().filter(|row| row.stage().is_some());
    let mut environments = Vec::from_iter(in_turns.map(|row| row.environment()));
    environments.dedup();
    let mut seconds = 0.0;
    if !stages.is_empty() {
        for &who in &options.contenders {
            seconds += stages
                .iter()
                .map(|stage| stage_seconds(*stage, scale))
                .sum::<f64>();
            seconds += environments.len() as f64
                * match who {
                    Contender::Kafka => KAFKA_START_S + 1.1 * scale.shared_warm_max.as_secs_f64(),
                    _ => scale.turn.as_secs_f64() * 2.0,
                };
        }
    }
    for &row in &options.rows {
        for who in options.contenders_of(row) {
            seconds += round_seconds(row, who, scale) * options.rounds as f64;
            if who == Contender::Kafka && row.stage().is_some() {
                seconds += 1.5 * scale.turn.as_secs_f64(); // the warm-up for this row
            }
        }
    }
    let places = if options.loop_image.is_some() { 2.0 } else { 1.0 };
    Duration::from_secs_f64(seconds * places)
}

fn stage_seconds(stage: Stage, scale: &Scale) -> f64 {
    match stage {
        Stage::Retained(partitions) => {
            4.0 + f64::from(partitions) / 100.0 + 2.2 * scale.kept_bytes as f64 / FILL_BYTES_PER_S
        }
        Stage::Empty(_) | Stage::PerTurn(_) => 1.0,
        Stage::Recent => 1.0 + scale.recent_bytes as f64 / FILL_BYTES_PER_S,
    }
}

fn round_seconds(row: Row, who: Contender, scale: &Scale) -> f64 {
    let start = if who == Contender::Kafka {
        KAFKA_START_S
    } else {
        0.0
    };
    match row {
        Row::PerfTest => 3.0 + scale.perf_test_records as f64 / 30e3,
        Row::Recover => 2.2 * start + scale.restart_bytes[0] as f64 / 2.0 / FILL_BYTES_PER_S,
        Row::Disk => 2.0 + 7.0 * scale.disk_each.as_secs_f64(),
        Row::FirstRead | Row::Returning => 3.0 + scale.recent_bytes as f64 / 2.0 / FILL_BYTES_PER_S,
        Row::Replicas => 2.0 + 2.0 * (scale.turn_warm + scale.turn).as_secs_f64(),
        _ if row.stage().is_some() => 1.3 + (scale.turn_warm + turn::length(row, scale)).as_secs_f64(),
        _ => start + (scale.memory_settles + scale.warm_max + 3 * scale.measured).as_secs_f64(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A summary that takes longer is not run on every release.
    #[test]
    fn the_summary_is_planned_for_about_half_an_hour() {
        let planned = duration(&Options::parse(&[]).expect("the defaults"));
        assert!((20..33).contains(&(planned.as_secs() / 60)), "{planned:?}");
    }
}
