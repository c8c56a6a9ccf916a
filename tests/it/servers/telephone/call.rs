//! A call to the guest's echo, with RTP in both directions.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use sip::builder::Request;
use sip::digest;
use traffic::namespaces::DemoNamespace::Office;
use traffic::prng::Prng;
use traffic::registrar::password_of;
use traffic::stop::Stop;

use super::{PBX, timeout_factor, wait};

const ECHO: &str = "600";
/// A request is repeated after this silence.
const RETRANSMIT_AFTER: Duration = Duration::from_millis(500);
/// One packet has 20 ms of G.711.
const FRAME: Duration = Duration::from_millis(20);
const SAMPLES: u32 = 160;
const RTP_HEADER_BYTES: usize = 12;
/// The number of returned packets that counts as an echo.
const MIN_ECHOED_PACKETS: u32 = 15;

/// Distinguishes the calls of a test.
static CALLS: AtomicU32 = AtomicU32::new(0);

/// A call. Dropping it ends the audio without a BYE.
pub(in crate::servers) struct Call {
    dialog: Dialog,
    sound: Arc<Sound>,
}

#[derive(Default)]
struct Sound {
    /// Packets that came back as they were sent.
    echoed: AtomicU32,
    garbled: AtomicU32,
    /// The number of packets that were sent, and the numbers of those that came back.
    sent: AtomicU32,
    heard: Mutex<BTreeSet<u32>>,
    /// The longest time without a packet since this value was last read.
    longest_gap: Mutex<Duration>,
    stop: Stop,
}

struct Dialog {
    socket: UdpSocket,
    account: String,
    id: String,
    /// The To header, with the guest's tag once it has answered.
    to: String,
    cseq: u32,
}

impl Call {
    pub(in crate::servers) fn to_the_echo(account: u32) -> Self {
        Self::to_the_echo_of(PBX, account)
    }

    pub(super) fn to_the_echo_of(server: IpAddr, account: u32) -> Self {
        let bind = || UdpSocket::bind((Office.ipv4().unwrap(), 0)).unwrap();
        let socket = bind();
        let media = bind();
        socket.connect((server, 5060)).unwrap();
        socket.set_read_timeout(Some(RETRANSMIT_AFTER)).unwrap();
        let id = format!("call-{}", CALLS.fetch_add(1, SeqCst));
        let mut dialog = Dialog {
            socket,
            account: account.to_string(),
            id,
            to: String::new(),
            cseq: 0,
        };
        media
            .connect((server, dialog.invite(media.local_addr().unwrap())))
            .unwrap();
        media.set_read_timeout(Some(RETRANSMIT_AFTER)).unwrap();
        let sound = Arc::new(Sound::default());
        let speaking = Arc::clone(&sound);
        let listening = Arc::clone(&sound);
        let receive_socket = media.try_clone().unwrap();
        thread::spawn(move || listening.listen(&receive_socket));
        thread::spawn(move || speaking.speak(&media));
        Self { dialog, sound }
    }

    pub(in crate::servers) fn wait_for_echo(&self) {
        let before = self.sound.echoed.load(SeqCst);
        wait("the call hears its echo", || {
            before + MIN_ECHOED_PACKETS <= self.sound.echoed.load(SeqCst)
        });
        assert_eq!(
            self.sound.garbled.load(SeqCst),
            0,
            "packets came back changed"
        );
    }

    /// Checks that every packet that is sent during `work` comes back.
    pub(super) fn assert_no_loss_during(&self, work: impl FnOnce()) {
        let first = self.sound.sent.load(SeqCst);
        work();
        let end = self.sound.sent.load(SeqCst);
        wait("later packets come back", || {
            self.sound.heard.lock().unwrap().last() > Some(&(end + MIN_ECHOED_PACKETS))
        });
        let heard = self.sound.heard.lock().unwrap();
        let lost = Vec::from_iter((first..end).filter(|number| !heard.contains(number)));
        println!(
            "{} of {} packets of the call are lost",
            lost.len(),
            end - first
        );
        assert!(first < end && lost.is_empty(), "lost: {lost:?}");
    }

    /// The longest time between two packets that come back while `work` is done.
    pub(super) fn longest_gap_during(&self, work: impl FnOnce()) -> Duration {
        self.wait_for_echo();
        *self.sound.longest_gap.lock().unwrap() = Duration::ZERO;
        work();
        self.wait_for_echo();
        *self.sound.longest_gap.lock().unwrap()
    }

    pub(in crate::servers) fn hang_up(mut self) {
        let answer = self.dialog.transact("BYE", |request| request);
        assert_eq!(
            sip::parse(&answer).unwrap().status(),
            Some(200),
            "{}",
            String::from_utf8_lossy(&answer)
        );
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.sound.stop.end();
    }
}

impl Sound {
    fn speak(&self, media: &UdpSocket) {
        for number in 0..u32::MAX / SAMPLES {
            if self.stop.wait(FRAME * timeout_factor()) {
                break;
            }
            // Version 2, PCMU, the sequence number, the time, and a source.
            let header = [
                [0x80, 0, (number >> 8) as u8, number as u8],
                (number * SAMPLES).to_be_bytes(),
                *b"echo",
            ];
            let _ = media.send(&[header.concat(), samples(number.to_be_bytes())].concat());
            self.sent.store(number + 1, SeqCst);
        }
    }

    fn listen(&self, media: &UdpSocket) {
        let mut buffer = [0; 2_048];
        let mut last = Instant::now();
        while !self.stop.wait(Duration::ZERO) {
            let Ok(length) = media.recv(&mut buffer) else {
                continue;
            };
            let mut longest = self.longest_gap.lock().unwrap();
            let now = Instant::now();
            *longest = longest.max(now - std::mem::replace(&mut last, now));
            let echo = &buffer[RTP_HEADER_BYTES..length];
            let is_ours = echo
                .first_chunk()
                .is_some_and(|number| echo == samples(*number));
            self.heard
                .lock()
                .unwrap()
                .extend(echo.first_chunk().copied().map(u32::from_be_bytes));
            if is_ours { &self.echoed } else { &self.garbled }.fetch_add(1, SeqCst);
        }
    }
}

/// A packet's number, followed by noise that is derived from it.
fn samples(number: [u8; 4]) -> Vec<u8> {
    let mut prng = Prng::new(u32::from_be_bytes(number).into());
    let noise = std::iter::repeat_with(|| prng.next_u64() as u8);
    number
        .into_iter()
        .chain(noise)
        .take(SAMPLES as usize)
        .collect()
}

impl Dialog {
    /// Sets the call up, and returns the guest's port for RTP.
    fn invite(&mut self, media: SocketAddr) -> u16 {
        let address = media.ip();
        let port = media.port();
        let offer = format!(
            "v=0\r\no=- 1 1 IN IP4 {address}\r\ns=-\r\nc=IN IP4 {address}\r\nt=0 0\r\nm=audio {port} RTP/AVP 0\r\n"
        );
        let with_offer = |request: Request| {
            request
                .header("Content-Type", "application/sdp")
                .body(&offer)
        };
        let refusal = self.transact("INVITE", with_offer);
        let answer = digest::Answer {
            username: &self.account,
            password: &password_of(&self.account),
            method: "INVITE",
            uri: &uri(),
            nc: 1,
            cnonce: &self.id,
        };
        let proof = sip::parse(&refusal)
            .unwrap()
            .challenge()
            .map(|challenge| digest::authorization(&challenge, &answer));
        let proof =
            proof.unwrap_or_else(|| panic!("no challenge: {}", String::from_utf8_lossy(&refusal)));
        let answer = self.transact("INVITE", |request| {
            with_offer(request).header("Authorization", &proof)
        });
        let answer = String::from_utf8(answer).unwrap();
        let port = answer
            .split_once("m=audio ")
            .and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
        port.unwrap_or_else(|| panic!("the call was not answered: {answer}"))
    }

    /// Sends a request until it has a final answer, and acknowledges that of an INVITE.
    fn transact(&mut self, method: &str, finish: impl Fn(Request) -> Request) -> Vec<u8> {
        self.cseq += 1;
        if method == "INVITE" {
            self.to = format!("<{}>", uri());
        }
        let branch = format!("z9hG4bK-{}-{}", self.id, self.cseq);
        let request = finish(self.request(method, &branch)).build();
        let mut buffer = [0; 4_096];
        let mut answer = Vec::new();
        let mut is_due = true;
        wait(&format!("{method} is answered"), || {
            if is_due {
                let _ = self.socket.send(&request);
            }
            answer = self
                .socket
                .recv(&mut buffer)
                .map_or_else(|_| Vec::new(), |length| buffer[..length].to_vec());
            is_due = answer.is_empty();
            sip::parse(&answer).is_ok_and(|message| {
                message.branch() == Some(branch.as_bytes()) && Some(200) <= message.status()
            })
        });
        if method == "INVITE" {
            let message = sip::parse(&answer).unwrap();
            self.to += &format!(
                ";tag={}",
                String::from_utf8_lossy(message.to().unwrap().tag().unwrap())
            );
            // Only the ACK of a refusal belongs to the transaction of its INVITE.
            let branch = if message.status() == Some(200) {
                format!("{branch}-ack")
            } else {
                branch
            };
            self.socket
                .send(&self.request("ACK", &branch).build())
                .unwrap();
        }
        answer
    }

    fn request(&self, method: &str, branch: &str) -> Request {
        let Self {
            account,
            id,
            to,
            cseq,
            ..
        } = self;
        let local = self.socket.local_addr().unwrap();
        Request::new(method, &uri())
            .header("Via", format!("SIP/2.0/UDP {local};branch={branch};rport"))
            .header("Max-Forwards", "70")
            .header("From", format!("<sip:{account}@{PBX}>;tag={id}"))
            .header("To", to)
            .header("Call-ID", id)
            .header("CSeq", format!("{cseq} {method}"))
            .header("Contact", format!("<sip:{account}@{local}>"))
    }
}

fn uri() -> String {
    format!("sip:{ECHO}@{PBX}")
}
