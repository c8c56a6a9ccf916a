//! Measures the speed of the link to another host by sending random data, called noise. No engine
//! service takes part.

use std::io;
use std::os::fd::AsFd;
use std::time::Duration;

use log_format::event::{Problem, Rate};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

use super::frame::{self, HEAD_BYTES, Head, Kind, Message};
use super::meter::Meter;
use super::tcp::Probe;
use super::{local, rate, timed_out};

const TEST_DATA_BYTES: u64 = 16 << 20;
const CHUNK_BYTES: usize = 64 << 10;
/// The longest time that a measurement runs; the rate is computed from what has arrived by then.
const MAX_MEASURING_TIME: Duration = Duration::from_secs(5);
/// The maximum time for the target's first answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// Measures the link to the host at the other end of the stream, which calls [`super::receive`].
pub async fn measure(stream: impl AsyncRead + AsyncWrite + AsFd + Unpin) -> Result<Rate, Problem> {
    let meter = Meter::new(Probe::of(&stream));
    let (mut input, mut output) = tokio::io::split(stream);
    let connection_lost = |error| local::connection_lost("the target", error);
    let opening = async {
        Message::Measure.write(&mut output).await?;
        read_acks(&mut input, &meter, 0).await
    };
    timeout(ANSWER_TIMEOUT, opening)
        .await
        .map_err(|_| timed_out(ANSWER_TIMEOUT))?
        .map_err(connection_lost)?;
    let measuring = async {
        tokio::try_join!(
            read_acks(&mut input, &meter, TEST_DATA_BYTES),
            send_test_data(&mut output)
        )
    };
    if let Ok(Err(error)) = timeout(MAX_MEASURING_TIME, measuring).await {
        return Err(connection_lost(error));
    }
    Some(rate::classify_link_test(meter.overall_rate()))
        .filter(|rate| rate.bytes > 0)
        .ok_or_else(|| timed_out(MAX_MEASURING_TIME))
}

async fn read_acks(
    input: &mut (impl AsyncRead + Unpin),
    meter: &Meter,
    end_offset: u64,
) -> io::Result<()> {
    let mut bytes = Vec::new();
    loop {
        match frame::read(input, &mut bytes).await? {
            Some(Message::Ack(offset)) => meter.record_ack(offset),
            Some(Message::Failed(problem)) => return Err(io::Error::other(problem)),
            Some(_) | None => return Err(frame::unexpected_message()),
        }
        if end_offset <= meter.offsets().1 {
            return Ok(());
        }
    }
}

async fn send_test_data(output: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    let mut test_data = blake3::Hasher::new().finalize_xof();
    let mut bytes = Head {
        kind: Kind::Data,
        length: CHUNK_BYTES,
        hash: [0; 32],
    }
    .encode();
    bytes.resize(HEAD_BYTES + CHUNK_BYTES, 0);
    for _ in 0..TEST_DATA_BYTES / CHUNK_BYTES as u64 {
        test_data.fill(bytes.split_at_mut(HEAD_BYTES).1);
        frame::write(output, &bytes).await?;
    }
    Ok(())
}

/// Reads and acknowledges the random test data, until all has arrived or the source disconnects.
pub(super) async fn acknowledge_test_data(
    input: &mut (impl AsyncRead + Unpin),
    output: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    let mut bytes = Vec::new();
    let mut offset = 0;
    while Message::Ack(offset).write(output).await.is_ok() && offset < TEST_DATA_BYTES {
        match frame::read(input, &mut bytes).await {
            Ok(None) => offset += (bytes.len() - HEAD_BYTES) as u64,
            Ok(Some(_)) => return Err(frame::unexpected_message()),
            Err(_) => break,
        }
    }
    Ok(())
}
