//! `compare shards`: ringlog's throughput and CPU time against its number of shards, as one chart.

use chart::{Anchor, Scale, Svg};

use super::case::Disk;
use super::chart::{AXIS, BLUE, ORANGE};
use super::figures::{CPU, RATE, number};
use super::matrix::Entry;
use super::options::Options;
use super::row::Row;
use super::session::Session;
use super::suite::Suite;
use super::{profile, publish, report};
use crate::shell::Done;

const SHARD_COUNTS: [usize; 3] = [1, 4, 16];
pub const ROWS: [Row; 3] = [Row::Spread100x15, Row::Spread100x63, Row::Small];
const UNITS: [&str; 2] = [RATE, CPU];
pub const CHART: &str = "shards.svg";

const PANEL_WIDTH: f64 = 290.0;
const PANEL_HEIGHT: f64 = 200.0;
const LEGEND_HEIGHT: f64 = 30.0;
/// The space around the lines of a panel, for its title and its labels.
const MARGIN: f64 = 40.0;

pub fn run(options: &Options) -> Done {
    let mut entries = Vec::new();
    for shards in SHARD_COUNTS {
        let mut session = Session::open(Options {
            shards,
            ..options.clone()
        })?;
        session.measure()?;
        session.outcome()?;
        entries.extend(session.entries());
    }
    report::put(&profile::folder()?.join(CHART), &svg(&entries))?;
    match options.write {
        true => publish::store(entries),
        false => Ok(()),
    }
}

pub fn svg(entries: &[Entry]) -> String {
    let width = PANEL_WIDTH * ROWS.len() as f64;
    let mut svg = Svg::picture((width, LEGEND_HEIGHT + PANEL_HEIGHT * UNITS.len() as f64));
    for (disk, shift, anchor) in [
        (Disk::Local, -8.0, Anchor::End),
        (Disk::Cloud, 8.0, Anchor::Start),
    ] {
        let legend = format!("{} disk", disk.name());
        svg.text(
            (width / 2.0 + shift, 20.0),
            anchor,
            &legend,
            &[("fill", colour(disk))],
        );
    }
    for (line, unit) in UNITS.into_iter().enumerate() {
        for (column, row) in ROWS.into_iter().enumerate() {
            let values =
                Disk::ALL.map(|disk| SHARD_COUNTS.map(|shards| median(entries, shards, row, disk, unit)));
            let (left, top) = (
                PANEL_WIDTH * column as f64,
                LEGEND_HEIGHT + PANEL_HEIGHT * line as f64,
            );
            panel(&mut svg, left, top, &format!("{}: {unit}", row.name()), &values);
        }
    }
    svg.finish()
}

fn median(entries: &[Entry], shards: usize, row: Row, disk: Disk, unit: &str) -> Option<f64> {
    let wanted = [Suite::Shards.name(), row.name(), disk.name(), unit];
    let mut of_shards = entries.iter().filter(|entry| entry.shards == shards);
    of_shards
        .find(|entry| [&entry.set, &entry.row, &entry.disk, &entry.unit] == wanted)?
        .ringlog
}

/// One line for each of [`Disk::ALL`]. The scale begins at zero, so that noise does not look like a trend.
fn panel(svg: &mut Svg, left: f64, top: f64, title: &str, values: &[[Option<f64>; SHARD_COUNTS.len()]; 2]) {
    let highest = values
        .iter()
        .flatten()
        .flatten()
        .fold(f64::MIN_POSITIVE, |max, value| value.max(max));
    let zero = top + PANEL_HEIGHT - MARGIN;
    let step = (PANEL_WIDTH - 2.0 * MARGIN) / (SHARD_COUNTS.len() - 1) as f64;
    let x = |at: usize| (left + MARGIN + step * at as f64).round();
    let scale = Scale {
        values: (0.0, highest),
        coordinates: (zero, top + MARGIN),
    };
    let middle = left + PANEL_WIDTH / 2.0;
    svg.text((middle, top + 14.0), Anchor::Middle, title, &[]);
    svg.text((middle, zero + 30.0), Anchor::Middle, "shards", &[]);
    svg.line((x(0), zero), (x(SHARD_COUNTS.len() - 1), zero), AXIS);
    for (at, shards) in SHARD_COUNTS.iter().enumerate() {
        svg.text((x(at), zero + 15.0), Anchor::Middle, &shards.to_string(), &[]);
    }
    for (index, disk) in Disk::ALL.into_iter().enumerate() {
        let (mut points, colour) = (Vec::new(), colour(disk));
        for (at, value) in values[index].iter().enumerate() {
            let Some(value) = *value else { continue };
            let y = scale.at(value).round();
            points.push((x(at), y));
            // The labels of two lines that lie close together must not overlap.
            let is_upper = (Some(value), index) > (values[1 - index][at], 1 - index);
            let label_y = y + if is_upper { -7.0 } else { 16.0 };
            svg.text(
                (x(at), label_y),
                Anchor::Middle,
                &number(value),
                &[("fill", colour)],
            );
        }
        svg.polyline(
            &points,
            &[("fill", "none"), ("stroke", colour), ("stroke-width", "2")],
        );
    }
}

fn colour(disk: Disk) -> &'static str {
    match disk {
        Disk::Local => BLUE,
        Disk::Cloud => ORANGE,
    }
}

#[cfg(test)]
mod tests {
    use super::super::matrix::BOTH_FSYNC;
    use super::super::summary::example;
    use super::*;

    /// A chart with the figures of another set, or with a scale that hides a fall, would flatter ringlog.
    #[test]
    fn the_lines_have_the_figures_of_their_set_on_a_scale_from_zero() {
        let entries = [
            (Suite::Summary, 4, 999.0),
            (Suite::Shards, 1, 100.0),
            (Suite::Shards, 4, 50.0),
            (Suite::Shards, 16, 25.0),
        ];
        let svg = svg(&entries.map(|(suite, shards, rate)| Entry {
            shards,
            ..example(suite, BOTH_FSYNC, ROWS[0], RATE, rate)
        }));
        assert!(svg.contains(r#"points="40,70 145,130 250,160""#), "{svg}");
        assert!(svg.contains(">25<") && !svg.contains(">999<"));
    }
}
