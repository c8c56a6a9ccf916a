//! The rules that keep a server from sending initial SIP requests to anything but its own phones,
//! or from calling foreign and premium numbers. They recognise SIP by its first bytes, since a
//! carrier's port varies.

use std::collections::BTreeSet;
use std::net::IpAddr;

use data_encoding::HEXLOWER;
use ipnet::IpNet;

use super::super::settings::{FilteredNic, Settings, TollPrefix};

pub(super) const TEMPLATE: &str = include_str!("../trunks.nft");
pub(super) const TOLL_FRAUD_RULES: &str = include_str!("../toll_fraud.nft");

/// The beginnings of an INVITE to a number, and the bit of the datagram at which the number starts.
const INVITES: [&str; 2] = ["INVITE sip:", "INVITE tel:"];
const NUMBER_BIT_OFFSET: usize = 152;
/// The status line that overwrites the first bytes of a refused INVITE. The rest of the request
/// line becomes the reason phrase. A 403 would look like a wrong password to the phone, and a 503
/// makes a proxy give up on its carrier.
const REFUSAL: &[u8; 12] = b"SIP/2.0 480 ";
/// How many bytes of a URI form its key in the set `dialogs`.
const DIALOG_BYTES: usize = 16;
/// The maximum number of bytes that the kernel compares at once.
const COMPARED_BYTES: usize = 16;
/// The characters that can end the number in a URI.
const NUMBER_ENDS: [&str; 3] = ["@", ";", " "];
/// The lengths of the numbers that are refused. The host ends calls to longer ones.
const NUMBER_LENGTHS: std::ops::RangeInclusive<usize> = numbering::MIN_DIGITS..=36;

/// The methods of initial requests. Over TCP, other protocols also use the last four.
const METHODS: [&str; 6] = [
    "INVITE ", "SUBSCRIB", "OPTIONS ", "NOTIFY ", "MESSAGE ", "PUBLISH ",
];
const METHODS_OVER_TCP: usize = 2;
/// The ports on which TLS is not SIP: web, mail, directories, DNS and databases.
const OTHER_TLS_PORTS: &str = "{ 25, 443, 465, 587, 636, 853, 993, 995, 3306, 5432, 6379, 8443 }";
/// The lengths of a TCP header in words: without options, and with a timestamp.
const TCP_HEADERS: [usize; 2] = [5, 8];

/// The declarations of the port's sets and chains.
pub(super) fn declarations() -> String {
    // `@th,OFFSET,LENGTH` counts bits from the transport header. A UDP header has 64 bits.
    let mut rules = first_bytes_rules("meta l4proto udp", 64, &METHODS);
    for header_words in TCP_HEADERS {
        let segment = format!("tcp doff {header_words}");
        let start = 32 * header_words;
        rules.extend(first_bytes_rules(
            &segment,
            start,
            METHODS.get(..METHODS_OVER_TCP).unwrap_or_default(),
        ));
        // Matches a TLS handshake record that holds a ClientHello.
        let hello = format!("@th,{start},16 0x1603 @th,{},8 1", start + 40);
        rules.push(format!(
            "{segment} {hello} tcp dport != {OTHER_TLS_PORTS} goto $ID_request"
        ));
    }
    TEMPLATE.replace("$FIRST_BYTES", &rules.join("\n"))
}

/// The declarations for a server that may not call some destinations.
pub(super) fn toll_declarations(settings: &Settings, nic: &FilteredNic) -> String {
    let rule = |TollPrefix {
                    text,
                    digits,
                    is_toll,
                }: &TollPrefix| {
        let digits = (text.len()..text.len() + digits)
            .map(|index| format!("@th,{},8 0x30-0x39", NUMBER_BIT_OFFSET + 8 * index));
        let verdict = if *is_toll {
            "goto $ID_ending"
        } else {
            "return"
        }
        .to_owned();
        Vec::from_iter(
            [match_text_at(NUMBER_BIT_OFFSET, text)]
                .into_iter()
                .chain(digits)
                .chain([verdict]),
        )
        .join(" ")
    };
    let invites = INVITES.map(|start| {
        format!(
            "meta l4proto udp {} goto $ID_number",
            match_text_at(64, start)
        )
    });
    let reflect_rule = |network: &IpNet| match network.addr() {
        IpAddr::V4(address) => format!("ip saddr {address} ip saddr set ip daddr ip daddr set {address} udp checksum set 0"),
        IpAddr::V6(address) => format!("ip6 saddr {address} ip6 saddr set ip6 daddr ip6 daddr set {address}"),
    } + " fwd to \"$PORT\"";
    TOLL_FRAUD_RULES
        .replace("$STATUS", &HEXLOWER.encode(REFUSAL))
        .replace("$CARD", &nic.mac.to_string())
        .replace(
            "$BACK",
            &Vec::from_iter(nic.addresses.iter().map(reflect_rule)).join("\n"),
        )
        .replace(
            "$PREFIXES",
            &Vec::from_iter(settings.tolls.iter().map(rule)).join("\n"),
        )
        .replace(
            "$ENDINGS",
            &number_end_rules(&settings.emergency_numbers).join("\n"),
        )
        .replace("$INVITES", &invites.join("\n"))
}

/// The matches that test for `text` at the bit offset `start` of a datagram.
fn match_text_at(start: usize, text: &str) -> String {
    let starts = (start..).step_by(8 * COMPARED_BYTES);
    let test = |(start, part): (usize, &[u8])| {
        format!("@th,{start},{} 0x{}", 8 * part.len(), HEXLOWER.encode(part))
    };
    Vec::from_iter(starts.zip(text.as_bytes().chunks(COMPARED_BYTES)).map(test)).join(" ")
}

/// The rules that find a number's end, and refuse the call unless the number ends in an emergency
/// number.
fn number_end_rules(emergency_numbers: &[String]) -> Vec<String> {
    let any_of = |texts: Vec<&str>| {
        Vec::from_iter(
            texts
                .iter()
                .map(|text| format!("0x{}", HEXLOWER.encode(text.as_bytes()))),
        )
        .join(", ")
    };
    let terminators = any_of(NUMBER_ENDS.to_vec());
    let lengths = BTreeSet::from_iter(emergency_numbers.iter().map(String::len));
    let mut rules = Vec::new();
    for end_bit in NUMBER_LENGTHS.map(|length| NUMBER_BIT_OFFSET + 8 * length) {
        for length in &lengths {
            let numbers = emergency_numbers
                .iter()
                .map(String::as_str)
                .filter(|number| number.len() == *length);
            let bits = 8 * length;
            rules.push(format!(
                "@th,{end_bit},8 {{ {terminators} }} @th,{},{bits} {{ {} }} return",
                end_bit - bits,
                any_of(numbers.collect())
            ));
        }
        rules.push(format!(
            "@th,{end_bit},8 {{ {terminators} }} goto $ID_refused"
        ));
    }
    rules
}

/// The element of the set `dialogs` for a URI without its scheme.
pub(super) fn dialog_key(uri: &str) -> String {
    let bytes = uri
        .bytes()
        .chain(*b" SIP/2.0\r\n")
        .chain(std::iter::repeat(0));
    format!(
        "0x{}",
        HEXLOWER.encode(&Vec::from_iter(bytes.take(DIALOG_BYTES)))
    )
}

/// The rules for packets whose data begins at the bit `start` of their transport header.
fn first_bytes_rules(packet_match: &str, start: usize, methods: &[&str]) -> Vec<String> {
    let rule = |text: &str, verdict| {
        format!(
            "{packet_match} @th,{start},{} 0x{} {verdict}",
            8 * text.len(),
            HEXLOWER.encode(text.as_bytes())
        )
    };
    let requests = methods
        .iter()
        .map(|method| rule(method, "goto $ID_request"));
    [
        rule("SIP/2.0 ", "goto $ID_answer"),
        rule("REGISTER", "drop"),
    ]
    .into_iter()
    .chain(requests)
    .collect()
}
