//! Properties that must hold for any input from a guest or a customer. The fuzzer and the tests
//! call these functions.

use std::io::Cursor;
use std::path::Component;

use crate::context::CallContext;
use crate::images::archive;
use crate::qemu::agent::{self, CommandExit};
use crate::qemu::ova;

/// Reads bytes as the answers of a guest agent.
///
/// # Panics
///
/// If an answer gives more data than it has, or a refusal keeps a control character.
pub fn agent(bytes: &[u8]) {
    let mut stream = bytes;
    while let Ok(answer) = agent::read_answer(&mut stream) {
        match answer {
            Ok(response) => {
                let exit = CommandExit::read(&response)
                    .ok()
                    .flatten()
                    .unwrap_or_default();
                let part = agent::decode_field(&response, "buf-b64").unwrap_or_default();
                assert!(exit.output.len() + exit.errors.len() + part.len() <= bytes.len());
            }
            Err(error) => assert!(!agent::refusal(&error).detail.contains(char::is_control)),
        }
    }
}

/// Reads bytes as the tar archive inside an export.
///
/// # Panics
///
/// If a path could lead out of the volume.
pub fn export(bytes: &[u8]) {
    for path in archive::paths_in(bytes).unwrap_or_default() {
        assert!(
            path.components()
                .all(|part| matches!(part, Component::Normal(_))),
            "{}",
            path.display()
        );
    }
}

/// Reads bytes as an OVA.
///
/// # Panics
///
/// If its disk is larger than gzip can make these bytes.
pub fn ova(bytes: &[u8]) {
    const MAX_RATIO_OF_GZIP: usize = 1_032;
    let mut disk_bytes = 0;
    let count = |chunk: &[u8]| {
        disk_bytes += chunk.len();
        Ok(())
    };
    let _refused_or_whole = ova::unpack(Cursor::new(bytes), count, &CallContext::default());
    assert!(disk_bytes <= bytes.len() * MAX_RATIO_OF_GZIP);
}
