//! Reads the commands of `btrfs send`, version 1.
//!
//! A command has a length (4 bytes), a number (2) and a checksum (4), then attributes, each with a
//! number (2) and a length (2). Only commands that name another subvolume are changed.

use std::io::{self, BufRead, BufWriter, Read, Write};

use super::bad_stream_error;
use crate::context::CallContext;
use crate::stores::{Guid, StreamHeader};

/// The name of the subvolume that a stream makes, whatever its sender called it.
pub(super) const NAME: &str = "snapshot";

/// The name of the copy of a stream's base snapshot, which lies beside the received subvolume.
pub(super) const BASE_NAME: &str = "base";

const STREAM_START: &[u8; 17] = b"btrfs-stream\0\x01\0\0\0";
const MAX_COMMAND: u32 = 64 << 10;
const MAX_PATH: usize = 4_096;
const HEAD_BYTES: u64 = 10;
/// The size of the buffer that collects small commands; larger data bypasses it.
const WRITE_BUFFER_BYTES: usize = 16 << 10;

// The numbers of commands.
const SUBVOLUME: u16 = 1;
const SNAPSHOT: u16 = 2;
const WRITE: u16 = 15;
const CLONE: u16 = 16;
const END: u16 = 21;
const UPDATE_EXTENT: u16 = 22;

// The numbers of attributes.
const UUID: u16 = 1;
const SIZE: u16 = 4;
const PATH: u16 = 15;
const FILE_OFFSET: u16 = 18;
const DATA: u16 = 19;
const CLONE_UUID: u16 = 20;
const CLONE_PATH: u16 = 22;

struct Head {
    bytes: [u8; 10],
    length: u32,
    number: u16,
}

type Attributes = Vec<(u16, Vec<u8>)>;

/// The part of a file that one command carries.
pub(super) struct Chunk<'a> {
    pub(super) path: &'a [u8],
    pub(super) offset: u64,
    pub(super) bytes: usize,
}

/// A writer that passes an outgoing stream on unchanged, and reports most of its chunks to a
/// callback.
pub(super) struct ChunkReporter<'a, F> {
    out: &'a mut dyn Write,
    on_chunk: F,
    /// The bytes until the next command's header.
    to_skip: usize,
    /// The bytes of the next command's header that have been written so far.
    head: Vec<u8>,
}

/// Computes the full size of a stream from the output of `btrfs send --no-data`.
pub(super) fn full_size(input: &mut dyn BufRead, context: &CallContext) -> io::Result<u64> {
    // Empty input means that `btrfs send` failed, and its own error is more useful.
    if input.fill_buf()?.is_empty() {
        return Ok(0);
    }
    read_stream_start(input)?;
    let mut bytes = STREAM_START.len() as u64;
    while !input.fill_buf()?.is_empty() {
        let head = read_head(input)?;
        let attributes = read_attributes(input, &head)?;
        let size = attributes
            .iter()
            .find(|(number, _)| (head.number, *number) == (UPDATE_EXTENT, SIZE));
        let data = size
            .and_then(|(_, value)| value.first_chunk())
            .map_or(0, |size| u64::from_le_bytes(*size));
        bytes += HEAD_BYTES + u64::from(head.length) + data;
        context.report_progress(0, Some(bytes));
    }
    Ok(bytes)
}

/// Passes on the stream of one snapshot, with `base_copy` in place of its base. Refuses a stream
/// that names any other subvolume. `on_chunk` gets most of its chunks.
pub(super) fn validate_and_forward(
    input: &mut dyn BufRead,
    out: &mut dyn Write,
    announced: &StreamHeader,
    base_copy: Option<Guid>,
    mut on_chunk: impl FnMut(Chunk<'_>),
) -> io::Result<()> {
    let mut out = BufWriter::with_capacity(WRITE_BUFFER_BYTES, out);
    read_stream_start(input)?;
    out.write_all(STREAM_START)?;
    let mut expected = Some(if announced.base.is_some() {
        SNAPSHOT
    } else {
        SUBVOLUME
    });
    loop {
        if expected.is_none() {
            let unchanged = unchanged_commands(input.fill_buf()?, &mut on_chunk);
            out.write_all(unchanged)?;
            let count = unchanged.len();
            input.consume(count);
        }
        let head = read_head(input)?;
        let is_opening = matches!(head.number, SUBVOLUME | SNAPSHOT);
        if expected.take() != is_opening.then_some(head.number) {
            return Err(bad_stream_error("it does not hold exactly one snapshot"));
        }
        if is_opening || head.number == CLONE {
            let mut attributes = read_attributes(input, &head)?;
            for (number, value) in &mut attributes {
                rewrite_attribute(head.number, *number, value, announced, base_copy)?;
            }
            if head.number == CLONE {
                redirect_clone_to_base(&mut attributes, announced.snapshot.guid);
            }
            out.write_all(&encode(head.number, &attributes))?;
        } else {
            out.write_all(&head.bytes)?;
            copy(input, &mut out, head.length as usize)?;
        }
        if head.number == END {
            return out.flush();
        }
    }
}

/// The leading whole commands that need no change. They are written at once, so that the receiver
/// wakes only once.
fn unchanged_commands<'a>(buffered: &'a [u8], on_chunk: &mut impl FnMut(Chunk<'_>)) -> &'a [u8] {
    let mut rest = buffered;
    loop {
        let mut after = rest;
        let plain = read_head(&mut after)
            .ok()
            .filter(|head| !matches!(head.number, SUBVOLUME | SNAPSHOT | CLONE | END));
        let Some(head) = plain else { break };
        if let Some(chunk) = parse_chunk(&head, after) {
            on_chunk(chunk);
        }
        let Some(next) = after.get(head.length as usize..) else {
            break;
        };
        rest = next;
    }
    buffered.split_at(buffered.len() - rest.len()).0
}

/// The chunk of a write command, if `after` holds its attributes up to the start of the data.
fn parse_chunk<'a>(head: &Head, mut after: &'a [u8]) -> Option<Chunk<'a>> {
    let mut next = |wanted: u16| {
        let (&[a, b, c, d], rest) = after.split_first_chunk()?;
        let length = usize::from(u16::from_le_bytes([c, d]));
        after = rest.get(length..).unwrap_or_default();
        (head.number == WRITE && u16::from_le_bytes([a, b]) == wanted)
            .then_some((length, rest.get(..length)))
    };
    // The kernel writes the attributes in this order.
    let path = next(PATH)?.1.filter(|path| path.len() <= MAX_PATH)?;
    let offset = u64::from_le_bytes(*next(FILE_OFFSET)?.1?.first_chunk()?);
    Some(Chunk {
        path,
        offset,
        bytes: next(DATA)?.0,
    })
}

impl<'a, F: FnMut(Chunk<'_>)> ChunkReporter<'a, F> {
    pub(super) fn new(out: &'a mut dyn Write, on_chunk: F) -> Self {
        Self {
            out,
            on_chunk,
            to_skip: STREAM_START.len(),
            head: Vec::new(),
        }
    }
}

impl<F: FnMut(Chunk<'_>)> Write for ChunkReporter<'_, F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.out.write(bytes)?;
        let mut rest = bytes.split_at(count).0;
        while let Some(unseen @ [_, ..]) = rest.get(self.to_skip..) {
            let (start, after) =
                unseen.split_at(unseen.len().min(HEAD_BYTES as usize - self.head.len()));
            self.head.extend(start);
            rest = after;
            self.to_skip = 0;
            if self.head.len() == HEAD_BYTES as usize {
                // After a header that cannot be parsed, the rest of the stream is not inspected.
                let parsed_head = read_head(&mut self.head.as_slice()).ok();
                if let Some(chunk) = parsed_head
                    .as_ref()
                    .and_then(|head| parse_chunk(head, rest))
                {
                    (self.on_chunk)(chunk);
                }
                self.to_skip = parsed_head.map_or(usize::MAX, |head| head.length as usize);
                self.head.clear();
            }
        }
        self.to_skip -= rest.len();
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

fn rewrite_attribute(
    command_number: u16,
    attribute_number: u16,
    value: &mut Vec<u8>,
    announced: &StreamHeader,
    base_copy: Option<Guid>,
) -> io::Result<()> {
    let is_own = *value == announced.snapshot.guid;
    match (command_number, attribute_number) {
        (SUBVOLUME | SNAPSHOT, PATH) => *value = NAME.into(),
        (SUBVOLUME | SNAPSHOT, UUID) if !is_own => {
            return Err(bad_stream_error(
                "it holds another snapshot than was announced",
            ));
        }
        (CLONE, CLONE_UUID) if is_own => {}
        (_, CLONE_UUID) => {
            let is_from_base = announced.base.is_some_and(|base| *value == base.guid);
            let copy = if is_from_base { base_copy } else { None };
            *value = copy
                .ok_or_else(|| {
                    bad_stream_error("it builds on another snapshot than was announced")
                })?
                .into();
        }
        (_, CLONE_PATH) => {
            let mut parts = value.split(|byte| matches!(byte, b'/' | 0));
            if value.len() > MAX_PATH || parts.any(|part| matches!(part, b"" | b"..")) {
                return Err(bad_stream_error("it copies from outside its snapshot"));
            }
        }
        _ => {}
    }
    Ok(())
}

/// Rewrites a validated clone command that copies from the base: it names the snapshot itself, with
/// a path that leads to the copy of the base. btrfs-progs 6.2 finds any other source only by its
/// received UUID, which that copy may lack, and which other subvolumes may share.
fn redirect_clone_to_base(clone: &mut Attributes, snapshot_guid: Guid) {
    if clone
        .iter()
        .all(|(number, value)| *number != CLONE_UUID || *value == snapshot_guid)
    {
        return;
    }
    for (number, value) in clone {
        match *number {
            CLONE_UUID => *value = snapshot_guid.into(),
            CLONE_PATH => *value = [b"../", BASE_NAME.as_bytes(), b"/", value].concat(),
            _ => {}
        }
    }
}

fn read_stream_start(input: &mut dyn BufRead) -> io::Result<()> {
    let mut start = [0; STREAM_START.len()];
    input.read_exact(&mut start)?;
    if start == *STREAM_START {
        Ok(())
    } else {
        Err(bad_stream_error("it is not from `btrfs send`"))
    }
}

fn read_head(input: &mut dyn BufRead) -> io::Result<Head> {
    let mut bytes = [0; 10];
    input.read_exact(&mut bytes)?;
    let [a, b, c, d, low, high, ..] = bytes;
    let length = u32::from_le_bytes([a, b, c, d]);
    if length > MAX_COMMAND {
        return Err(bad_stream_error("a command is too long"));
    }
    Ok(Head {
        bytes,
        length,
        number: u16::from_le_bytes([low, high]),
    })
}

fn read_attributes(input: &mut dyn BufRead, head: &Head) -> io::Result<Attributes> {
    let mut body = input.take(head.length.into());
    let mut attributes = Vec::new();
    while body.limit() > 0 {
        let mut start = [0; 4];
        body.read_exact(&mut start)?;
        let [a, b, c, d] = start;
        let mut value = vec![0; u16::from_le_bytes([c, d]).into()];
        body.read_exact(&mut value)?;
        attributes.push((u16::from_le_bytes([a, b]), value));
    }
    Ok(attributes)
}

fn encode(number: u16, attributes: &Attributes) -> Vec<u8> {
    let mut body = Vec::new();
    for (number, value) in attributes {
        body.extend([number.to_le_bytes(), (value.len() as u16).to_le_bytes()].as_flattened());
        body.extend(value);
    }
    let with_checksum = |checksum: u32| {
        [
            &(body.len() as u32).to_le_bytes()[..],
            &number.to_le_bytes(),
            &checksum.to_le_bytes(),
            &body,
        ]
        .concat()
    };
    // The CRC-32C of btrfs neither starts from all ones nor inverts the result.
    with_checksum(!crc32c::crc32c_append(!0, &with_checksum(0)))
}

fn copy(input: &mut dyn BufRead, out: &mut dyn Write, mut length: usize) -> io::Result<()> {
    while length > 0 {
        let buffered = input.fill_buf()?;
        let chunk = buffered.get(..length).unwrap_or(buffered);
        if chunk.is_empty() {
            return Err(bad_stream_error("it ends within a command"));
        }
        out.write_all(chunk)?;
        let count = chunk.len();
        input.consume(count);
        length -= count;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use log_format::ids::{RecoveryPointId, ServerId};

    use super::*;
    use crate::stores::Snapshot;

    const OWN: Guid = [1; 16];
    const BASE: Guid = [2; 16];
    const COPY: Guid = [3; 16];

    fn opening(name: &str, guid: Guid, base: Guid) -> Vec<u8> {
        encode(
            SNAPSHOT,
            &vec![
                (PATH, name.into()),
                (UUID, guid.into()),
                (CLONE_UUID, base.into()),
            ],
        )
    }

    fn clone(from: Guid, path: &str) -> Vec<u8> {
        encode(
            CLONE,
            &vec![
                (PATH, "a".into()),
                (CLONE_UUID, from.into()),
                (CLONE_PATH, path.into()),
            ],
        )
    }

    fn whole(commands: &[Vec<u8>]) -> Vec<u8> {
        [
            STREAM_START.to_vec(),
            commands.concat(),
            encode(END, &Vec::new()),
        ]
        .concat()
    }

    fn announced() -> StreamHeader {
        let snapshot = |guid| Snapshot {
            point: RecoveryPointId::new(guid),
            guid,
        };
        StreamHeader {
            server: ServerId::default(),
            snapshot: snapshot(OWN),
            base: Some(snapshot(BASE)),
        }
    }

    fn passed(stream: &[u8]) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        validate_and_forward(&mut &*stream, &mut out, &announced(), Some(COPY), |_| {})
            .map(|()| out)
    }

    #[test]
    fn the_name_and_the_base_are_replaced() {
        let sent = whole(&[
            opening("../x", OWN, BASE),
            clone(BASE, "b/c"),
            clone(OWN, "d"),
        ]);
        assert_eq!(
            passed(&sent).unwrap(),
            whole(&[
                opening(NAME, OWN, COPY),
                clone(OWN, "../base/b/c"),
                clone(OWN, "d")
            ])
        );
    }

    #[test]
    fn a_stream_passes_alike_in_pieces_of_any_size() {
        let write = |path: &str| {
            let offset = 9_u64.to_le_bytes().into();
            encode(
                WRITE,
                &vec![
                    (PATH, path.into()),
                    (FILE_OFFSET, offset),
                    (DATA, vec![7; 200]),
                ],
            )
        };
        let stream = |name, base| {
            whole(&[
                opening(name, OWN, base),
                write("a"),
                clone(OWN, "b"),
                write("c"),
            ])
        };
        let sent = stream("x", BASE);
        for size in 1..=sent.len() {
            let mut input = io::BufReader::with_capacity(size, &*sent);
            let mut paths = Vec::new();
            let mut note = |chunk: Chunk<'_>| {
                assert_eq!((chunk.offset, chunk.bytes), (9, 200));
                paths.extend_from_slice(chunk.path);
            };
            let mut at_source = Vec::new();
            let mut at_target = Vec::new();
            let mut watched = ChunkReporter::new(&mut at_source, &mut note);
            for chunk in sent.chunks(size) {
                watched.write_all(chunk).unwrap();
            }
            assert_eq!((watched.to_skip, watched.head.len()), (0, 0), "{size}");
            validate_and_forward(&mut input, &mut at_target, &announced(), Some(COPY), note)
                .unwrap();
            assert!(
                at_source == sent && at_target == stream(NAME, COPY),
                "{size}"
            );
            assert!(size < sent.len() || paths == b"acac");
        }
    }

    #[test]
    fn a_stream_that_reaches_beyond_its_snapshot_is_refused() {
        let good = || opening("x", OWN, BASE);
        for (commands, reason) in [
            (vec![], "exactly one"),
            (vec![good(), good()], "exactly one"),
            (vec![opening("x", BASE, BASE)], "holds another"),
            (vec![opening("x", OWN, COPY)], "builds on another"),
            (vec![good(), clone([9; 16], "b")], "builds on another"),
            (vec![good(), clone(BASE, "b/../../c")], "from outside"),
            (vec![good(), clone(OWN, "/c")], "from outside"),
            (vec![good(), clone(OWN, "../base/c")], "from outside"),
            (
                vec![good(), clone(BASE, &"c".repeat(MAX_PATH + 1))],
                "from outside",
            ),
            (vec![good(), vec![0xff; 10]], "too long"),
        ] {
            let error = passed(&whole(&commands)).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[test]
    fn no_prefix_of_a_stream_passes() {
        let sent = whole(&[opening("x", OWN, BASE), clone(BASE, "b")]);
        assert!((0..sent.len()).all(|length| passed(&sent[..length]).is_err()));
    }
}
