//! Reads lists of addresses as people and programs write them, for imports and feeds.
//!
//! ```text
//!  bytes ──decode──> text ──recognise──> the reader of one form ──> Sink ──> entries, skipped lines
//! ```
//!
//! A form's reader reports what the file says about an address. The sink alone decides whether that
//! belongs on the wanted list, so a rule that allows never becomes a denial. Time and memory are
//! linear in the size of the file. `projections/golden/lists` has a file of each form.

mod cells;
mod columns;
pub mod comment;
mod decode;
mod fail2ban;
mod hosts_deny;
mod ipset;
mod iptables;
mod json;
mod json_value;
mod lines;
mod mikrotik;
mod nft;
mod range;
mod sink;
mod table;
mod time;
mod ufw;
mod verdict;
mod words;

use log_format::event::AddressList;
use thiserror::Error;
use user_text::Decoded;

pub use self::range::AddressRange;
use self::sink::Sink;

pub use self::sink::Skip;
pub use self::time::End;

/// The number of bytes at the start of a file from which its format is recognised.
const HEAD: usize = 64 << 10;

/// What the caller wants from a file.
#[derive(Debug, Clone, Copy)]
pub struct Wanted<'a> {
    /// The list that gets the entries.
    pub list: AddressList,
    /// If set, only this set, jail or address list is read.
    pub set: Option<&'a str>,
    /// Whether each line must be one address or network, so that no other format is recognised.
    pub is_plain: bool,
}

/// Addresses that belong on the wanted list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry<'a> {
    pub range: AddressRange,
    /// When the entry ends.
    pub end: End,
    /// Whether the end comes from an unnamed column, which might hold the start instead.
    pub is_end_assumed: bool,
    /// The entry's note, which may be too long; `None` if the file's format has no notes.
    pub note: Option<&'a str>,
}

/// An entry, or the reason why a line has none.
pub type Found<'a> = Result<Entry<'a>, Skip>;

/// What is known about a file as a whole.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// The file's format, such as `CSV with semicolons`.
    pub form: String,
    pub lines: usize,
    /// Assumptions that the user should check.
    pub remarks: Vec<String>,
    /// Whether the file is one line with words before its address, like a server's error message.
    pub is_sentence: bool,
    /// The `ID` with which APIBan gives the next page.
    pub next_page: Option<String>,
}

/// Why a whole file cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Unreadable {
    #[error("the file is {0}")]
    NotText(&'static str),
    /// The file is HTML or XML.
    #[error("the file is a web page or XML; save the list itself as text, CSV or JSON")]
    Markup,
    /// The file is a server's error message.
    #[error("the file is an error message, not a list; download it again")]
    Message,
    /// No line has an address. Contains the number and the text of the first such line.
    #[error("the file has no IP address or network such as 192.0.2.0/24; line {0} has '{1}'")]
    NoAddress(usize, String),
    /// The JSON that begins in this line is damaged.
    #[error("the JSON that begins in line {0} is damaged or cut off; export it again")]
    Json(usize),
    #[error("the file is fail2ban's log, which also has ended bans; use `fail2ban-client banned`")]
    Log,
    /// The column with the addresses is unclear.
    #[error("{0}; name the column that is meant 'network'")]
    Columns(String),
    /// The wanted set is not in the file.
    #[error("the file has no set '{0}'; {1}")]
    NoSuchSet(String, String),
}

/// Reads a file, and calls `take` for each entry and each skipped line, with the line number
/// counted from 1. After an error, the caller must discard what it got.
pub fn read(
    file: &[u8],
    wanted: Wanted<'_>,
    on_found: &mut dyn FnMut(usize, Found<'_>),
) -> Result<Summary, Unreadable> {
    let Decoded { text, bad_line } = decode::text(file)?;
    let mut sink = Sink::new(&text, wanted, on_found);
    if let Some(line) = bad_line {
        sink.remark(&line.to_string());
    }
    let form = if wanted.is_plain {
        lines::read_plain(&text, &mut sink)
    } else {
        read_any_form(&text, &mut sink)?
    };
    sink.finish(form.to_owned())
}

/// Reads a text with the first reader that recognises it, and returns the name of its format.
fn read_any_form(text: &str, sink: &mut Sink<'_>) -> Result<&'static str, Unreadable> {
    type Form = (fn(&str) -> bool, fn(&str, &mut Sink<'_>), &'static str);
    const TOOLS: [Form; 7] = [
        (fail2ban::is_line, fail2ban::read, "fail2ban's bans"),
        (ipset::is_line, ipset::read, "ipset's sets"),
        (nft::is_line, nft::read, "nftables' sets and rules"),
        (iptables::is_line, iptables::read, "iptables' rules"),
        (
            mikrotik::is_line,
            mikrotik::read,
            "MikroTik's address lists",
        ),
        (ufw::is_line, ufw::read, "ufw's rules"),
        (
            hosts_deny::is_line,
            hosts_deny::read,
            "hosts.deny or hosts.allow",
        ),
    ];
    let head = words::head(text, HEAD);
    if words::content_lines(head).next().is_some_and(is_markup) {
        return Err(Unreadable::Markup);
    }
    if json::is_start(head) {
        return json::read(text, sink);
    }
    // The note of a listed address may quote any tool.
    let rules = || words::content_lines(head).filter_map(|line| line.split(" #").next());
    let commands = || rules().filter(|line| !words::begins_with_range(line));
    let has_own_form =
        |line: &str| fail2ban::parse_ban_with_time(line).is_some() || ufw::is_line(line);
    let lines = || commands().chain(rules().filter(|line| has_own_form(line)));
    let tool = TOOLS.into_iter().find(|(is_line, ..)| lines().any(is_line));
    // A note in a spreadsheet may look like a line of a tool, and tools print aligned tables.
    // fail2ban puts a tab after the address, and as a table its lines would lose their ends.
    let has_bans = rules()
        .filter_map(fail2ban::parse_ban_with_time)
        .any(|(_, end)| time::is_time(end));
    let table = if has_bans {
        None
    } else {
        table::recognise(head, tool.is_none())?
    };
    Ok(match (table, tool) {
        (Some(table), _) => table.read(text, sink),
        (None, Some((_, read, name))) => {
            read(text, sink);
            name
        }
        (None, None) if commands().any(fail2ban::is_log_line) => return Err(Unreadable::Log),
        (None, None) => lines::read(text, head, sink),
    })
}

fn is_markup(line: &str) -> bool {
    line.strip_prefix('<')
        .is_some_and(|rest| !rest.starts_with(|next: char| next.is_ascii_digit()))
}
