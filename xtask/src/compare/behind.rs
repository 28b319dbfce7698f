//! A consumer that starts a minute behind a fast stream.

use super::load::{Length, Load};
use super::process;
use super::session::{Run, Session};
use crate::shell::Done;
use std::time::Duration;

const TOPIC: &str = "stream";
/// 200 MB/s in records of 1 KiB with their headers.
const RATE: u32 = 193_500;

/// The broker is new, so its cache has to grow as fast as the stream. The scrubber is off: the kernel's counter cannot tell
/// its reads from the consumer's.
pub fn measure(run: &Run<'_>, session: &mut Session) -> Done {
    let home = run.home(session)?.with_settings(&["ringlog.scrub.interval.ms=0"]);
    let broker = home.start()?;
    let lag = session.options.scale.lag;
    let stream = Load::new(&format!(
        "produce --rate {RATE} --record-bytes 1024 --batch-records 64 --partitions 4 --connections 4 --acks all"
    ));
    let running = stream.begin(
        session,
        &broker,
        TOPIC,
        Length::Seconds(Duration::ZERO, lag * 4 / 3),
    )?;
    std::thread::sleep(lag);
    let before = process::bytes_read(broker.pid())?;
    let consumed = Load::new("consume --connections 4").run(session, &broker, TOPIC, Length::All)?;
    let from_disk = process::bytes_read(broker.pid())?.saturating_sub(before);
    let produced = running.finish()?;
    run.add(session, "the stream", "MB/s", produced.number("mb_per_s")?);
    run.add(session, "the stream", "CPU s/GB", produced.cpu_seconds_per_gb()?);
    let name = format!("a consumer {} s behind", lag.as_secs());
    let bytes = consumed.number("bytes")?;
    let mut add = |unit, value| run.add(session, &name, unit, value);
    add("GB", bytes / 1e9);
    add("MB/s", consumed.number("mb_per_s")?);
    // not 0: the file system reads its own bitmaps for the stream
    add("bytes from the disk per byte", from_disk as f64 / bytes);
    Ok(())
}
