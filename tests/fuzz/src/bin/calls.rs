//! The packets of calls: SIP with SDP, RTP and RTCP.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| drop(calls::fuzzing::packets(bytes)));
