//! API responses about test calls.

use api_types::compute::{ServerTestCalls, TestCall, TestCallMode};
use log_format::event::TestCallSetting;
use projections::inventory::{RecordedTestCall, TestCalls};

pub(crate) fn server_test_calls(calls: &TestCalls) -> ServerTestCalls {
    let (mode, account) = match &calls.setting {
        TestCallSetting::Template => (TestCallMode::Template, None),
        TestCallSetting::Off => (TestCallMode::Off, None),
        TestCallSetting::Account(account) => (TestCallMode::Account, Some(account)),
    };
    ServerTestCalls {
        mode,
        account: account.map(|account| account.name.clone()),
        echo_number: account.map(|account| account.echo_number.clone()),
        last: calls.last.map(test_call),
        last_of_copy: calls.last_of_copy.map(test_call),
    }
}

pub(crate) fn test_call(RecordedTestCall { at, occasion, call }: RecordedTestCall) -> TestCall {
    TestCall {
        at: at.into(),
        occasion: occasion.name().into(),
        works: call.has_succeeded(),
        fault: call.fault.map(|fault| fault.name().into()),
        detail: call.to_string(),
        status: call.status,
        setup_ms: call.setup_millis,
        audio_port: call.audio_port,
        packets_sent: call.sent,
        packets_received: call.received,
        packets_echoed: call.echoed,
        jitter_ms: (call.echoed > 0).then(|| f64::from(call.jitter_micros) / 1_000.0),
        mos: call.score(),
    }
}
