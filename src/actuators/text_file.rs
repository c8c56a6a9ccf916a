//! Reads text files as editors and shells save them: UTF-8 or UTF-16, with or without a byte-order
//! mark, with any line ends. Other encodings cannot be told apart, so they are never guessed.

#![expect(clippy::disallowed_methods, reason = "this shell reads the files that users give")]

use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::path::Path;

/// Bytes of a file that is read as a whole: many times the longest configuration or list of
/// authorities.
const LARGEST: u64 = 16 << 20;
/// Bytes that are converted at once; an even number.
const PIECE: u64 = 64 << 10;

/// The file in UTF-8 with line feeds. Bytes of other encodings are left as they are.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    read_all(File::open(path)?)
}

/// The same for a file that may be packed with gzip.
pub fn read_unpacked(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = BufReader::new(File::open(path)?);
    if !file.fill_buf()?.starts_with(b"\x1f\x8b") {
        return read_all(file);
    }
    read_all(flate2::bufread::MultiGzDecoder::new(file))
        .map_err(|error| invalid(format!("its gzip cannot be unpacked: {error}")))
}

fn read_all(input: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader(input).take(LARGEST + 1).read_to_end(&mut bytes)?;
    if LARGEST < bytes.len() as u64 {
        return Err(invalid(format!("it has more than {} MiB", LARGEST >> 20)));
    }
    Ok(bytes)
}

/// A file in PEM, also one that was pasted or joined from several: without the byte-order marks of
/// its parts and the blanks around its lines, and with each block on lines of its own.
pub fn read_pem(path: &Path) -> io::Result<String> {
    Ok(tidy_pem(&String::from_utf8_lossy(&read(path)?)))
}

fn tidy_pem(text: &str) -> String {
    let text = text.replace('\u{feff}', "").replace("----------BEGIN", "-----\n-----BEGIN");
    text.lines().flat_map(|line| [line.trim(), "\n"]).collect()
}

/// The same as [`read`] for a file of any length.
pub fn reader(input: impl Read) -> impl BufRead {
    BufReader::new(Converted {
        input,
        encoding: None,
        half: None,
        is_after_return: false,
        ready: io::Cursor::default(),
    })
}

#[derive(Clone, Copy)]
enum Encoding {
    Utf8,
    Utf16(fn([u8; 2]) -> u16),
}

struct Converted<R> {
    input: R,
    /// `None` until the first piece is read.
    encoding: Option<Encoding>,
    /// The first half of a character that the last piece ended in.
    half: Option<u16>,
    is_after_return: bool,
    ready: io::Cursor<Vec<u8>>,
}

impl<R: Read> Read for Converted<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.ready.read(out)?;
            if 0 < count || out.is_empty() || !self.convert()? {
                return Ok(count);
            }
        }
    }
}

impl<R: Read> Converted<R> {
    /// Converts the next piece; `false` at the end.
    fn convert(&mut self) -> io::Result<bool> {
        let mut piece = Vec::new();
        if self.input.by_ref().take(PIECE).read_to_end(&mut piece)? == 0 {
            return self.half.map_or(Ok(false), |_| Err(damaged()));
        }
        let (encoding, bytes) = match self.encoding {
            Some(known) => (known, piece.as_slice()),
            None => recognise(&piece)?,
        };
        self.encoding = Some(encoding);
        let mut text = match encoding {
            Encoding::Utf8 => bytes.to_vec(),
            Encoding::Utf16(unit) => self.decode_utf16(bytes, unit)?,
        };
        if self.is_after_return || text.contains(&b'\r') {
            text.retain_mut(|byte| {
                let is_second =
                    std::mem::replace(&mut self.is_after_return, *byte == b'\r') && *byte == b'\n';
                if *byte == b'\r' {
                    *byte = b'\n';
                }
                !is_second
            });
        }
        self.ready = io::Cursor::new(text);
        Ok(true)
    }

    fn decode_utf16(&mut self, bytes: &[u8], unit: fn([u8; 2]) -> u16) -> io::Result<Vec<u8>> {
        let (pairs, []) = bytes.as_chunks() else { return Err(damaged()) };
        let mut units: Vec<u16> =
            self.half.take().into_iter().chain(pairs.iter().copied().map(unit)).collect();
        self.half = units.pop_if(|last| (0xd800..0xdc00).contains(last));
        String::from_utf16(&units).map(String::into_bytes).map_err(|_| damaged())
    }
}

/// The encoding of a file that begins so, and the bytes after its mark. Without a mark, UTF-16
/// shows in the zero beside the first character, which is ASCII in all files that are read here.
fn recognise(start: &[u8]) -> io::Result<(Encoding, &[u8])> {
    let [little, big] = [u16::from_le_bytes, u16::from_be_bytes].map(Encoding::Utf16);
    match start {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
            Err(invalid("it is UTF-32; save the file as UTF-8"))
        }
        [0xef, 0xbb, 0xbf, rest @ ..] => Ok((Encoding::Utf8, rest)),
        [0xff, 0xfe, rest @ ..] => Ok((little, rest)),
        [0xfe, 0xff, rest @ ..] => Ok((big, rest)),
        [1..=0x7f, 0, 1..=0xff, ..] => Ok((little, start)),
        [0, 1..=0x7f, ..] => Ok((big, start)),
        _ => Ok((Encoding::Utf8, start)),
    }
}

fn damaged() -> io::Error {
    invalid("it begins as UTF-16 and goes on as something else; save the whole file as UTF-8")
}

fn invalid(reason: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(bytes: &[u8]) -> io::Result<String> {
        io::read_to_string(reader(bytes))
    }

    #[test]
    fn every_encoding_and_line_end_gives_the_same_text() {
        // Long enough that pieces end within characters and line ends.
        let text = "a \u{1f4de} Zo\u{eb}\n".repeat(40_000);
        for end in ["\n", "\r\n", "\r"] {
            for mark in ["", "\u{feff}"] {
                let saved = format!("{mark}{}", text.replace('\n', end));
                let wide =
                    |unit: fn(u16) -> [u8; 2]| saved.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
                for bytes in [saved.as_bytes(), &wide(u16::to_le_bytes), &wide(u16::to_be_bytes)] {
                    assert!(converted(bytes).unwrap() == text, "{:?}", &bytes[..16]);
                }
            }
        }
    }

    #[test]
    fn what_cannot_be_read_is_refused_with_its_cause() {
        for (bytes, cause) in [
            (&b"\xff\xfe\0\0a\0\0\0"[..], "UTF-32"),
            (b"\xff\xfea\0b", "begins as UTF-16"),
            (b"\xff\xfea\0\x3d\xd8", "begins as UTF-16"),
        ] {
            assert!(converted(bytes).unwrap_err().to_string().contains(cause), "{bytes:?}");
        }
    }

    #[test]
    fn joined_files_keep_all_their_blocks() {
        let block = "-----BEGIN A-----\nAAAA\n-----END A-----\n";
        let joined = format!("{}\u{feff}{block}  {}", block.trim(), block.replace('\n', " \n"));
        assert_eq!(tidy_pem(&joined), block.repeat(3));
    }
}
