//! The guest's MariaDB, through as much of its protocol as a login without a password and a query
//! need.

use std::io::{self, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc;
use std::time::Duration;

use traffic::stop::Stop;

use super::{PBX, timeout_factor, wait};
use crate::support::DEADLINE;

const PORT: u16 = 3306;
/// `CLIENT_MYSQL`, `CONNECT_WITH_DB`, `PROTOCOL_41` and `SECURE_CONNECTION`.
const CAPABILITIES: u32 = 0x1 | 0x8 | 0x200 | 0x8000;
const COM_QUERY: u8 = 3;
/// The first bytes of packets.
const OK: u8 = 0;
const END: u8 = 0xfe;
const ERROR: u8 = 0xff;
/// A shorter value has its length in one byte.
const LONG_VALUE: usize = 251;
const BETWEEN_ROWS: Duration = Duration::from_millis(40);
/// After this silence the writer reconnects. Its row was not acknowledged, so it need not survive.
const WRITER_SILENCE: Duration = Duration::from_secs(5);

pub(super) struct Database(BufReader<TcpStream>);

/// What fills a row of the ledger, as SQL. It is large, so that InnoDB has to extend its file.
fn filling(id: &str) -> String {
    format!("REPEAT(MD5({id}), 60)")
}

/// Writes numbered rows until it is stopped, and reports each one that the database has
/// acknowledged.
pub(super) fn write_rows(stop: &Stop, acknowledge: &mpsc::Sender<String>) {
    let mut connection = None;
    for id in (1..u32::MAX).map(|id| id.to_string()) {
        if stop.wait(BETWEEN_ROWS * timeout_factor()) {
            break;
        }
        connection =
            connection.or_else(|| Database::connect(WRITER_SILENCE * timeout_factor()).ok());
        let insert = format!("INSERT INTO ledger VALUES ({id}, {})", filling(&id));
        match connection.as_mut().map(|database| database.query(&insert)) {
            Some(Ok(_)) => acknowledge.send(id).unwrap_or_default(),
            Some(Err(_)) | None => connection = None,
        }
    }
}

impl Database {
    /// Waits until the database accepts a connection.
    pub(super) fn connect_when_ready() -> Self {
        let mut connection = None;
        wait("the database answers", || {
            connection = Self::connect(DEADLINE * timeout_factor()).ok();
            connection.is_some()
        });
        connection.unwrap()
    }

    /// The result of a query, with a space between columns.
    pub(super) fn rows(&mut self, query: &str) -> Vec<String> {
        self.query(query)
            .unwrap_or_else(|error| panic!("{query}: {error}"))
    }

    /// The rows of [`write_rows`] that hold what was written.
    pub(super) fn intact_rows(&mut self) -> Vec<String> {
        self.rows(&format!(
            "SELECT id FROM ledger WHERE filling = {}",
            filling("id")
        ))
    }

    pub(super) fn call_records(&mut self) -> Vec<String> {
        self.rows("SELECT 'call', id, uniqueid FROM cdr")
    }

    fn connect(silence: Duration) -> io::Result<Self> {
        let stream =
            TcpStream::connect_timeout(&SocketAddr::new(PBX, PORT), Duration::from_secs(1))?;
        stream.set_read_timeout(Some(silence))?;
        let mut database = Self(BufReader::new(stream));
        let _greeting = database.receive()?;
        // The largest packet, utf8mb4, a gap; then user, an empty password, and the database.
        let limits = [
            &CAPABILITIES.to_le_bytes()[..],
            &(1_u32 << 24).to_le_bytes(),
            &[45],
            &[0; 23],
        ];
        database.send(1, &[&limits.concat(), &b"pbx\0\0pbx\0"[..]].concat())?;
        assert_eq!(
            database.receive()?[0],
            OK,
            "the database wants another kind of login"
        );
        Ok(database)
    }

    fn query(&mut self, query: &str) -> io::Result<Vec<String>> {
        self.send(0, &[&[COM_QUERY], query.as_bytes()].concat())?;
        if self.receive()?[0] == OK {
            return Ok(Vec::new());
        }
        let _columns = self.receive_until_end()?;
        Ok(self
            .receive_until_end()?
            .iter()
            .map(|row| text_of(row))
            .collect())
    }

    fn receive_until_end(&mut self) -> io::Result<Vec<Vec<u8>>> {
        let packets = std::iter::repeat_with(|| self.receive());
        packets
            .take_while(|packet| !packet.as_ref().is_ok_and(|packet| packet[0] == END))
            .collect()
    }

    fn send(&mut self, number: u8, packet: &[u8]) -> io::Result<()> {
        let length = u32::try_from(packet.len()).unwrap().to_le_bytes();
        self.0
            .get_mut()
            .write_all(&[&length[..3], &[number], packet].concat())
    }

    fn receive(&mut self) -> io::Result<Vec<u8>> {
        let mut head = [0; 4];
        self.0.read_exact(&mut head)?;
        let mut packet = vec![0; u32::from_le_bytes([head[0], head[1], head[2], 0]) as usize];
        self.0.read_exact(&mut packet)?;
        if packet[0] == ERROR {
            return Err(io::Error::other(String::from_utf8_lossy(&packet[3..])));
        }
        Ok(packet)
    }
}

fn text_of(mut row: &[u8]) -> String {
    let mut values = Vec::new();
    while let [length, rest @ ..] = row {
        let length = usize::from(*length);
        assert!(
            length < LONG_VALUE,
            "a value is long or NULL: {}",
            String::from_utf8_lossy(row)
        );
        values.push(String::from_utf8_lossy(&rest[..length]));
        row = &rest[length..];
    }
    values.join(" ")
}
