//! The MOS of a test call, by the model that rates all other calls.

use log_format::event::TestCall;

use crate::rating::{CodecGrade, Tally};

/// Computes the MOS of a test call that received an echo. The call stays within its host, so delay
/// is ignored.
pub fn rate_test_call(call: TestCall) -> TestCall {
    let packets = u64::from(call.echoed);
    let tally = Tally {
        packets,
        expected: call.sent.into(),
        // The echo does not show which packets are missing, so each loss counts by itself.
        bursts: call.sent.saturating_sub(call.echoed).into(),
        variation: packets * u64::from(call.jitter_micros),
        ..Tally::default()
    };
    let score = CodecGrade::default().mos(tally.degradation(), 0.0);
    TestCall {
        mos: (packets > 0).then(|| (score * 100.0).round() as u16),
        ..call
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loss_and_jitter_lower_the_score_and_no_echo_has_none() {
        let mos = |echoed, jitter_micros| {
            rate_test_call(TestCall {
                sent: 100,
                echoed,
                jitter_micros,
                ..TestCall::default()
            })
            .mos
        };
        assert_eq!(mos(100, 300), Some(441));
        assert!(mos(90, 300) < Some(360) && mos(100, 40_000) < Some(360));
        assert_eq!(mos(0, 0), None);
    }
}
