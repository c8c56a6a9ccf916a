//! One call to an echo, as a phone makes it over UDP.
//!
//! ```text
//! REGISTER ─> INVITE ─> a tone until it comes back ─> 2 s of it, counted ─> BYE ─> unregister
//! ```
//! The server is not trusted. Every packet goes to its address, whatever it names in SIP or SDP.
//! Every loop ends by the clock, and no text of the server is in the result.

#![expect(
    clippy::disallowed_methods,
    reason = "a call is a shell: it waits by its own clock"
)]

mod echo;
#[cfg(test)]
mod tests;
mod user_agent;

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use log_format::event::{TestCall, TestCallFault};

use self::echo::Echo;
use self::user_agent::{Dialog, UserAgent};
use crate::{clock, rtp, sdp};

/// How long a registration may take. It is sent four times meanwhile.
const REGISTER_LIMIT: Duration = Duration::from_secs(4);
/// How long the echo may ring.
const ANSWER_LIMIT: Duration = Duration::from_secs(8);
/// A call without any audio for this long has failed.
const SILENCE_LIMIT: Duration = Duration::from_secs(5);
/// How long after the registration's begin the echo must have begun. An announcement may come
/// first. With the rest, a call stays below the 30 s in which one host must answer another.
const ECHO_LIMIT: Duration = Duration::from_secs(24);
/// How long the last packets may take to come back.
const LAST_ECHO_LIMIT: Duration = Duration::from_secs(1);
/// How long the end of the call, and that of the registration, may take.
const TEARDOWN_LIMIT: Duration = Duration::from_secs(1);
/// The seconds for which the phone registers. Asterisk grants no less.
const REGISTRATION_SECONDS: u32 = 60;
/// The size of the audio receive buffer, enough for a packet of 120 ms.
const MAX_AUDIO_BYTES: usize = 1_500;

/// The two ends of a call. Its strings must be safe to put into a SIP header.
pub struct Caller<'a> {
    /// The caller's own address.
    pub from: IpAddr,
    /// The telephone system.
    pub server: SocketAddr,
    /// The user name, perhaps with `@` and a domain.
    pub account: &'a str,
    pub password: &'a str,
    /// The number that sends the caller's audio back.
    pub echo_number: &'a str,
}

/// Makes the call. An error is a local one, and says nothing about the server.
pub fn call(caller: &Caller<'_>) -> io::Result<TestCall> {
    let began = Instant::now();
    let audio = clock::bind_udp(SocketAddr::new(caller.from, 0))?;
    let mut phone = UserAgent::new(caller, audio.local_addr()?)?;
    match phone.register(REGISTRATION_SECONDS, REGISTER_LIMIT)? {
        None => return Ok(failed(TestCallFault::RegistrationUnanswered, None)),
        Some(200..300) => {}
        status => return Ok(failed(TestCallFault::RegistrationRefused, status)),
    }
    let result = call_echo(&mut phone, &audio, began + ECHO_LIMIT);
    phone.register(0, TEARDOWN_LIMIT)?;
    result
}

fn failed(fault: TestCallFault, status: Option<u16>) -> TestCall {
    TestCall {
        fault: Some(fault),
        status,
        ..TestCall::default()
    }
}

fn call_echo(
    phone: &mut UserAgent<'_>,
    audio: &UdpSocket,
    echo_deadline: Instant,
) -> io::Result<TestCall> {
    let dialled = Instant::now();
    let mut dialog = phone.dialog_with_echo();
    let Some(answer) = phone.invite(&mut dialog, ANSWER_LIMIT)? else {
        return Ok(failed(TestCallFault::CallUnanswered, None));
    };
    let setup_millis = u32::try_from(dialled.elapsed().as_millis()).ok();
    if !answer.is_success() {
        return Ok(failed(TestCallFault::CallRefused, Some(answer.status)));
    }
    let result = match sdp::g711_stream(&answer.body) {
        Some(stream) => exchange_tone(phone, &mut dialog, audio, stream, echo_deadline),
        None => Ok(failed(TestCallFault::UnusableSdp, None)),
    };
    phone.hang_up(&mut dialog, TEARDOWN_LIMIT)?;
    Ok(TestCall {
        setup_millis,
        ..result?
    })
}

fn exchange_tone(
    phone: &mut UserAgent<'_>,
    dialog: &mut Dialog,
    audio: &UdpSocket,
    stream: sdp::Stream,
    echo_deadline: Instant,
) -> io::Result<TestCall> {
    let server = SocketAddr::new(phone.server().ip(), stream.port);
    let source = clock::prng()?.next_u32();
    let began = Instant::now();
    let mut echo = Echo::default();
    let mut number = 0_u16;
    let mut next_packet = began;
    let mut buffer = [0; MAX_AUDIO_BYTES];
    while !dialog.has_ended && !echo.is_fully_echoed() {
        let now = Instant::now();
        let is_silent = !echo.has_audio() && began + SILENCE_LIMIT <= now;
        let has_no_echo = !echo.has_begun() && echo_deadline <= now;
        if is_silent || has_no_echo || (echo.is_all_sent() && next_packet + LAST_ECHO_LIMIT <= now)
        {
            break;
        }
        if !echo.is_all_sent() && next_packet <= now {
            number = number.wrapping_add(1);
            send(
                audio,
                &rtp::tone(stream.payload_type, number, source),
                server,
            )?;
            echo.record_sent();
            next_packet += rtp::PACKET_TIME;
        }
        let wait = if echo.is_all_sent() {
            rtp::PACKET_TIME
        } else {
            next_packet.saturating_duration_since(now)
        };
        let datagram = receive(audio, &mut buffer, server.ip(), wait)?;
        if let Some(packet) = datagram.and_then(rtp::Packet::read) {
            echo.record_received(&packet, began.elapsed());
        }
        phone.answer_pending_message(dialog)?;
    }
    let result = echo.result();
    let fault = if dialog.has_ended && !echo.is_fully_echoed() {
        Some(TestCallFault::HungUp)
    } else {
        result.fault
    };
    Ok(TestCall {
        fault,
        audio_port: Some(stream.port),
        ..result
    })
}

fn send(socket: &UdpSocket, datagram: &[u8], to: SocketAddr) -> io::Result<()> {
    match socket.send_to(datagram, to) {
        Ok(_) => Ok(()),
        // The server can make a request too long for a datagram, by the headers that it repeats.
        Err(error) if error.raw_os_error() == Some(rustix::io::Errno::MSGSIZE.raw_os_error()) => {
            Ok(())
        }
        Err(error) if clock::is_transient(&error) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Waits for one datagram; `None` if none has come from this address.
fn receive<'a>(
    socket: &UdpSocket,
    buffer: &'a mut [u8],
    from: IpAddr,
    at_most: Duration,
) -> io::Result<Option<&'a [u8]>> {
    if !clock::wait_readable(socket, at_most)? {
        return Ok(None);
    }
    match socket.recv_from(buffer) {
        Ok((length, sender)) if sender.ip() == from => Ok(buffer.get(..length)),
        Ok(_) => Ok(None),
        Err(error) if clock::is_transient(&error) => Ok(None),
        Err(error) => Err(error),
    }
}
