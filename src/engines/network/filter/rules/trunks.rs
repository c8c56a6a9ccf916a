//! The rules that keep a server from beginning SIP with others than its own phones. They know SIP
//! by the first bytes of a packet, since a carrier may listen on any port.

use data_encoding::HEXLOWER;

pub(super) const TEMPLATE: &str = include_str!("../trunks.nft");

/// The requests that begin something. Over TCP, other protocols have the last four too.
const METHODS: [&str; 6] = ["INVITE ", "SUBSCRIB", "OPTIONS ", "NOTIFY ", "MESSAGE ", "PUBLISH "];
const METHODS_OVER_TCP: usize = 2;
/// The ports on which TLS is not SIP: web, mail, directories, DNS and databases.
const OTHER_TLS_PORTS: &str = "{ 25, 443, 465, 587, 636, 853, 993, 995, 3306, 5432, 6379, 8443 }";
/// The lengths of a TCP header in words: without options, and with a timestamp.
const TCP_HEADERS: [usize; 2] = [5, 8];

/// The declarations of the port's sets and chains.
pub(super) fn declarations() -> String {
    let mut rules = first_bytes("meta l4proto udp", 64, &METHODS);
    for words in TCP_HEADERS {
        let (segment, start) = (format!("tcp doff {words}"), 32 * words);
        rules.extend(first_bytes(&segment, start, METHODS.get(..METHODS_OVER_TCP).unwrap_or_default()));
        // A record of a handshake that holds a client's hello.
        let hello = format!("@th,{start},16 0x1603 @th,{},8 1", start + 40);
        rules.push(format!("{segment} {hello} tcp dport != {OTHER_TLS_PORTS} goto $ID_request"));
    }
    TEMPLATE.replace("$FIRST_BYTES", &rules.join("\n"))
}

/// The rules for packets whose data begins at the bit `start` of their transport header.
fn first_bytes(packets: &str, start: usize, methods: &[&str]) -> Vec<String> {
    let rule = |text: &str, verdict| {
        format!("{packets} @th,{start},{} 0x{} {verdict}", 8 * text.len(), HEXLOWER.encode(text.as_bytes()))
    };
    let requests = methods.iter().map(|method| rule(method, "goto $ID_request"));
    [rule("SIP/2.0 ", "goto $ID_answer"), rule("REGISTER", "drop")].into_iter().chain(requests).collect()
}
