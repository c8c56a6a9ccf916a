//! Extracts the disk from an OVA, and checks the archive against its descriptor and its checksums.
//! A name in either can only refer to another member of the archive.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Seek, SeekFrom};

use data_encoding::HEXLOWER;
use flate2::read::MultiGzDecoder;
use log_format::event::Problem;
use quick_xml::events::Event;
use ring::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA512};

use crate::context::CallContext;
use crate::problem::{invalid, quoted};
use crate::records;

/// The maximum number of members: a disk of 8 TiB in the usual pieces of 2 GiB.
const MAX_MEMBERS: usize = 4_096;
const CHUNK_BYTES: u64 = 1 << 20;
const DISK_EXTENSIONS: [&str; 5] = [".vmdk", ".vhdx", ".qcow2", ".img", ".raw"];
const RETRY_ADVICE: &str = "copy or download it again, or unpack it with tar and give its disk";

/// The offset and the length of a member's contents.
type Range = (u64, u64);

struct Ova<'a, R> {
    archive: R,
    /// The plain files, by their names without folders.
    members: BTreeMap<String, Range>,
    context: &'a CallContext,
}

/// Reads these ranges of an archive, the last one first, as one file.
struct JoinedRanges<'a, R>(&'a mut R, Vec<Range>);

/// Passes the one disk of an OVA to `write`, chunk by chunk.
pub(crate) fn unpack(
    mut archive: impl Read + Seek,
    write: impl FnMut(&[u8]) -> Result<(), Problem>,
    context: &CallContext,
) -> Result<(), Problem> {
    let mut ova = Ova {
        members: members_of(&mut archive).map_err(unreadable)?,
        archive,
        context,
    };
    let mut disks = ova.described_disks()?;
    if disks.is_empty() {
        let is_disk = |name: &&String| {
            DISK_EXTENSIONS
                .iter()
                .any(|end| name.to_lowercase().trim_end_matches(".gz").ends_with(end))
        };
        disks.extend(ova.members.keys().filter(is_disk).cloned());
    }
    let disk = match disks.as_slice() {
        [only] => only,
        [] => {
            return Err(invalid(
                "the OVA holds no disk; give a disk as qcow2, raw, VMDK, VHDX or OVA",
            ));
        }
        [first, second, ..] => {
            let first = quoted(first);
            let second = quoted(second);
            return Err(invalid(format!(
                "the OVA holds {first} and {second}, and a machine has one disk; unpack it with tar, and give one of them"
            )));
        }
    };
    ova.verify_checksums()?;
    let mut start = [0; 2];
    ova.open_member(disk)?
        .read_exact(&mut start)
        .map_err(unreadable)?;
    match start {
        [0x1f, 0x8b] => for_each_chunk(MultiGzDecoder::new(ova.open_member(disk)?), write, context),
        _ => for_each_chunk(ova.open_member(disk)?, write, context),
    }
}

fn members_of(archive: &mut (impl Read + Seek)) -> io::Result<BTreeMap<String, Range>> {
    let length = archive.seek(SeekFrom::End(0))?;
    let mut members = BTreeMap::new();
    archive.rewind()?;
    for (count, member) in tar::Archive::new(archive).entries_with_seek()?.enumerate() {
        let member = member?;
        let name = file_name(&String::from_utf8_lossy(&member.path_bytes())).to_owned();
        let range = (member.raw_file_position(), member.size());
        // Members that begin with `._` are what macOS adds to an archive.
        let is_file = member.header().entry_type().is_file() && !name.starts_with("._");
        if count >= MAX_MEMBERS {
            return Err(io::Error::other(format!(
                "it has more than {MAX_MEMBERS} members"
            )));
        } else if is_file && length < range.0.saturating_add(range.1) {
            return Err(io::Error::other(format!(
                "it is cut short in {}",
                quoted(name)
            )));
        } else if is_file && members.insert(name.clone(), range).is_some() {
            return Err(io::Error::other(format!("it has {} twice", quoted(name))));
        }
    }
    Ok(members)
}

impl<R: Read + Seek> Ova<'_, R> {
    /// Opens a member, or its numbered pieces as one file.
    fn open_member(&mut self, name: &str) -> Result<JoinedRanges<'_, R>, Problem> {
        let prefix = format!("{name}.0");
        let chunks = self
            .members
            .range(prefix.clone()..)
            .take_while(|(find_range, _)| find_range.starts_with(&prefix));
        let names = match chunks.count() {
            0 => vec![name.to_owned()],
            count => (0..count)
                .rev()
                .map(|number| format!("{name}.{number:09}"))
                .collect(),
        };
        let find_range = |name: &String| {
            self.members.get(name).copied().ok_or_else(|| {
                invalid(format!(
                    "the OVA lacks its part {}; {RETRY_ADVICE}",
                    quoted(name)
                ))
            })
        };
        let ranges = names.iter().map(find_range).collect::<Result<_, _>>()?;
        Ok(JoinedRanges(&mut self.archive, ranges))
    }

    /// The name and the text of the member with this file extension.
    fn read_text_member(&mut self, extension: &str) -> Result<Option<(String, String)>, Problem> {
        let Some(name) = self
            .members
            .keys()
            .find(|name| name.to_lowercase().ends_with(extension))
            .cloned()
        else {
            return Ok(None);
        };
        let bytes = records::read_limited(self.open_member(&name)?).map_err(unreadable)?;
        // A descriptor may declare another encoding for its descriptions, which are not read.
        let decoded = user_text::decode(&bytes);
        let text = decoded.text.trim_end_matches(['\0', '\u{1a}']);
        match decoded.bad_line {
            Some(line) if text.contains('\0') => {
                Err(invalid(format!("the OVA's {}, {line}", quoted(name))))
            }
            Some(_) | None => Ok(Some((quoted(name), text.to_owned()))),
        }
    }

    /// The names of the disk files in the descriptor. Fails unless every file that the descriptor
    /// lists is in the archive, with the listed size.
    fn described_disks(&mut self) -> Result<Vec<String>, Problem> {
        let Some((descriptor_name, text)) = self.read_text_member(".ovf")? else {
            return Ok(Vec::new());
        };
        let damaged = |reason: &dyn std::fmt::Display| {
            invalid(format!(
                "the OVA's descriptor {descriptor_name} is damaged: {reason}; {RETRY_ADVICE}"
            ))
        };
        let elements_named = |name| elements(&text, name).map_err(|reason| damaged(&reason));
        let file_elements = elements_named("File")?;
        let disks = elements_named("Disk")?;
        let mut files = BTreeMap::new();
        for (file, href) in file_elements
            .iter()
            .filter_map(|file| Some((file, file_name(file.get("href")?))))
        {
            let name = if self.members.contains_key(href) {
                href.to_owned()
            } else {
                percent_encoding::percent_decode_str(href)
                    .decode_utf8_lossy()
                    .into_owned()
            };
            let bytes: u64 = self
                .open_member(&name)?
                .1
                .iter()
                .map(|(_, length)| length)
                .sum();
            // Some programs write 0 for a size that they do not know.
            let declared_bytes = file.get("size").and_then(|size| size.trim().parse().ok());
            if let Some(declared_bytes) =
                declared_bytes.filter(|declared_bytes| ![0, bytes].contains(declared_bytes))
            {
                return Err(invalid(format!(
                    "the OVA's part {} has {bytes} bytes, and its descriptor says {declared_bytes}; {RETRY_ADVICE}",
                    quoted(name)
                )));
            }
            files.insert(file.get("id"), name);
        }
        let file_of = |id| {
            files
                .get(&Some(id))
                .cloned()
                .ok_or_else(|| damaged(&format!("it lists no file {}", quoted(id))))
        };
        disks
            .iter()
            .filter_map(|disk| disk.get("fileRef"))
            .map(file_of)
            .collect()
    }

    fn verify_checksums(&mut self) -> Result<(), Problem> {
        let Some((manifest_name, text)) = self.read_text_member(".mf")? else {
            return Ok(());
        };
        let mut verified = BTreeSet::new();
        let context = self.context;
        for (number, line) in (1..)
            .zip(text.lines().map(str::trim))
            .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        {
            let tagged = || line.split_once('(')?.1.rsplit_once(')');
            let as_sha256sum = || {
                line.split_once(' ')
                    .map(|(digits, name)| (name.trim_start_matches([' ', '*']), digits))
            };
            let (name, digits) = tagged().or_else(as_sha256sum).unwrap_or_default();
            let name = file_name(name);
            let digits = digits.trim().trim_start_matches('=').trim().to_lowercase();
            let algorithms = [&SHA1_FOR_LEGACY_USE_ONLY, &SHA256, &SHA512];
            let algorithm = algorithms.into_iter().find(|algorithm| algorithm.output_len() * 2 == digits.len()).ok_or_else(|| {
                invalid(format!("line {number} of the OVA's manifest {manifest_name} is not like SHA256(disk1.vmdk)= DIGITS; {RETRY_ADVICE}"))
            })?;
            if !verified.insert((name, digits.clone())) {
                continue;
            }
            let mut hash = Context::new(algorithm);
            for_each_chunk(
                self.open_member(name)?,
                |chunk| {
                    hash.update(chunk);
                    Ok(())
                },
                context,
            )?;
            if HEXLOWER.encode(hash.finish().as_ref()) != digits {
                return Err(invalid(format!(
                    "the OVA's part {} does not match its checksum in {manifest_name}; {RETRY_ADVICE}",
                    quoted(name)
                )));
            }
        }
        Ok(())
    }
}

impl<R: Read + Seek> Read for JoinedRanges<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.1.pop_if(|(_, remaining)| *remaining == 0).is_some() {}
        let Some((offset, remaining)) = self.1.last_mut() else {
            return Ok(0);
        };
        let (part, _) = buffer.split_at_mut((*remaining).min(buffer.len() as u64) as usize);
        self.0
            .seek(SeekFrom::Start(*offset))
            .and_then(|_| self.0.read_exact(part))?;
        *offset += part.len() as u64;
        *remaining -= part.len() as u64;
        Ok(part.len())
    }
}

fn for_each_chunk(
    mut file: impl Read,
    mut consume: impl FnMut(&[u8]) -> Result<(), Problem>,
    context: &CallContext,
) -> Result<(), Problem> {
    let mut chunk = Vec::new();
    let mut done = 0;
    while file
        .by_ref()
        .take(CHUNK_BYTES)
        .read_to_end(&mut chunk)
        .map_err(unreadable)?
        != 0
    {
        context.check_cancelled().and_then(|()| consume(&chunk))?;
        done += chunk.len() as u64;
        context.report_progress(done, None);
        chunk.clear();
    }
    Ok(())
}

/// The attributes of each element with this name, without their namespaces.
fn elements(xml: &str, name: &str) -> Result<Vec<BTreeMap<String, String>>, String> {
    let mut reader = quick_xml::Reader::from_str(xml);
    let mut found = Vec::new();
    let mut depth = 0;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    loop {
        let start = reader.buffer_position();
        let event = reader.read_event();
        let with_line = |error: &dyn std::fmt::Display| {
            format!(
                "line {}: {error}",
                xml.bytes()
                    .take(start as usize)
                    .filter(|byte| *byte == b'\n')
                    .count()
                    + 1
            )
        };
        let event = event.map_err(|error| with_line(&error))?;
        depth +=
            i64::from(matches!(event, Event::Start(_))) - i64::from(matches!(event, Event::End(_)));
        if event == Event::Eof {
            return if depth == 0 {
                Ok(found)
            } else {
                Err(with_line(&"it ends too early"))
            };
        } else if let Event::Start(element) | Event::Empty(element) = event
            && element.local_name().as_ref() == name.as_bytes()
            && found.len() < MAX_MEMBERS
        {
            let mut attributes = BTreeMap::new();
            for attribute in element.attributes().with_checks(false) {
                let attribute = attribute.map_err(|error| with_line(&error))?;
                let value = text(&attribute.value);
                let value =
                    quick_xml::escape::unescape(&value).map_err(|error| with_line(&error))?;
                attributes.insert(
                    text(attribute.key.local_name().as_ref()),
                    value.into_owned(),
                );
            }
            found.push(attributes);
        }
    }
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

fn unreadable(error: io::Error) -> Problem {
    invalid(format!("the OVA cannot be read: {error}; {RETRY_ADVICE}"))
}
