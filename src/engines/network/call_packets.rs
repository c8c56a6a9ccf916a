//! The nftables matches that recognise the datagrams of a call by their first bytes. A port's
//! filter and the guard (the tables that keep guests away from hosts) share them, so that neither
//! drops what the other treats as a call.

use data_encoding::HEXLOWER;

pub(super) const SIP_RESPONSE: &str = "SIP/";
/// The first four bytes of each SIP request method.
const SIP_REQUESTS: [&str; 14] = [
    "ACK ", "BYE ", "CANC", "INFO", "INVI", "MESS", "NOTI", "OPTI", "PRAC", "PUBL", "REFE", "REGI",
    "SUBS", "UPDA",
];
/// How the other datagrams of a call begin (RFC 7983): RTP and RTCP, STUN, ZRTP, DTLS, and the
/// first 256 packets of T.38, each with the length of its data.
const MEDIA_STARTS: [&str; 5] = [
    "@th,64,8 & 0xc0 == 0x80",
    "@th,96,32 0x2112a442",
    "@th,96,32 0x5a525450",
    "@th,64,8 20-25 @th,72,8 0xfe",
    "@th,64,8 0 @th,80,8 != 0",
];

/// The rules that apply `verdict` to the media packets of a call.
pub(super) fn media_rules(verdict: &str) -> String {
    MEDIA_STARTS
        .map(|start| format!("{start} {verdict}"))
        .join("\n")
}

/// The rule that applies `verdict` to SIP messages.
pub(super) fn sip_rule(verdict: &str) -> String {
    let requests = SIP_REQUESTS.map(raw_text).join(", ");
    let response = raw_text(SIP_RESPONSE);
    format!("@th,64,32 {{ {requests}, {response} }} {verdict}")
}

/// Encodes a text as the number that nftables compares with raw bytes.
pub(super) fn raw_text(text: &str) -> String {
    format!("0x{}", HEXLOWER.encode(text.as_bytes()))
}
