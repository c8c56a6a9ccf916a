//! Shows the sensor which frames the port filter of a server has marked as forged.
//!
//! A capture does not carry a packet's mark, and libpcap's language cannot read it. But the
//! kernel's filter can, and it decides how many bytes are captured. So a few instructions behind
//! libpcap's program cut a marked frame to a length that no other frame is cut to.

use std::io;

use pcap::{Active, BpfProgram, Capture};
use socket2::{SockFilter, SockRef};

use super::SHORT_SNAPLEN;
use crate::frame::Frame;

/// The bit that the port filter sets in the mark of a forged packet.
const FORGED: u32 = 0x0010_0000;
/// The maximum number of bytes that are captured of a marked frame. A shorter one loses its last
/// byte.
const MARKED_SNAPLEN: u32 = 1_800;
/// Bytes of a VLAN tag, which libpcap puts back after the cut.
const VLAN_TAG_BYTES: u32 = 4;
/// `SKF_AD_OFF + SKF_AD_MARK` (linux/filter.h): the offset at which a filter finds the mark.
const MARK_OFFSET: u32 = 0xffff_f014;

// Operations of classic BPF (linux/bpf_common.h).
const LOAD_NUMBER: u16 = 0x00;
const JUMP: u16 = 0x05;
const RETURN_NUMBER: u16 = 0x06;
const SUBTRACT: u16 = 0x14;
const RETURN_LOADED: u16 = 0x16;
const LOAD_WORD: u16 = 0x20;
const IF_GREATER: u16 = 0x25;
const IF_BITS: u16 = 0x45;
const LOAD_LENGTH: u16 = 0x80;

/// The instructions that run after libpcap's program has accepted a frame.
const TAIL: [SockFilter; 8] = [
    SockFilter::new(LOAD_WORD, 0, 0, MARK_OFFSET),
    SockFilter::new(IF_BITS, 0, 5, FORGED),
    SockFilter::new(LOAD_LENGTH, 0, 0, 0),
    SockFilter::new(SUBTRACT, 0, 0, 1),
    SockFilter::new(IF_GREATER, 0, 1, MARKED_SNAPLEN),
    SockFilter::new(LOAD_NUMBER, 0, 0, MARKED_SNAPLEN),
    SockFilter::new(RETURN_LOADED, 0, 0, 0),
    SockFilter::new(RETURN_NUMBER, 0, 0, SHORT_SNAPLEN.unsigned_abs()),
];

/// Whether a frame was marked as forged. It must come from a [`super::LiveCapture`] that watches
/// with `has_marks`.
#[inline]
pub fn is_marked(frame: &Frame<'_>) -> bool {
    frame.bytes.len() < frame.original_length as usize
        && frame.bytes.len() <= (MARKED_SNAPLEN + VLAN_TAG_BYTES) as usize
}

/// Gives the kernel this program for Ethernet frames, extended so that it cuts marked ones.
/// If the kernel has no room for it, all frames are captured.
pub(super) fn attach(capture: &Capture<Active>, program: &BpfProgram) -> io::Result<()> {
    let instructions = program.get_instructions();
    // The bindings show the fields of an instruction only as text.
    let redirected = instructions
        .iter()
        .rev()
        .zip(0..)
        .map(|(instruction, to_tail)| {
            redirect_accept_to_tail(&instruction.to_string(), to_tail)
                .ok_or(io::ErrorKind::InvalidData)
        });
    let mut filter: Vec<SockFilter> = redirected.collect::<Result<_, _>>()?;
    filter.reverse();
    filter.extend(TAIL);
    let socket = SockRef::from(capture);
    // The old filter counts against `net.core.optmem_max` until the new one is in place.
    socket.attach_filter(&filter).or_else(|_| {
        socket.attach_filter(&TAIL)?;
        socket.attach_filter(&filter)
    })
}

/// Parses an instruction. If it accepts the frame, it is replaced by a jump over the remaining
/// `to_tail` instructions to [`TAIL`].
fn redirect_accept_to_tail(instruction: &str, to_tail: u32) -> Option<SockFilter> {
    let mut fields = instruction.split(' ');
    let operation: u16 = fields.next()?.parse().ok()?;
    let if_true = fields.next()?.parse().ok()?;
    let if_false = fields.next()?.parse().ok()?;
    let operand: u32 = fields.next()?.parse().ok()?;
    Some(if operation == RETURN_NUMBER && operand != 0 {
        SockFilter::new(JUMP, 0, 0, to_tail)
    } else {
        SockFilter::new(operation, if_true, if_false, operand)
    })
}
