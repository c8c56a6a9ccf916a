//! The session that shows a user the screen of a virtual machine.

use std::io::{self, Write};
use std::net::Shutdown;
use std::thread;

use engine_protocol::session::Frame;
use log_format::event::Problem;

use super::session::Session;
use crate::engine::ServerDir;
use crate::problem::IoContext;
use crate::qemu::screen;

pub(super) fn serve(server_dir: &ServerDir, session: &Session) -> Result<(), Problem> {
    let socket = screen::open(server_dir)?;
    session.accept()?;
    let pass_input = || {
        while let Ok(Frame::Data(bytes)) = session.receive()
            && (&socket).write_all(&bytes).is_ok()
        {}
        drop(socket.shutdown(Shutdown::Both));
    };
    thread::scope(|scope| {
        thread::Builder::new()
            .spawn_scoped(scope, pass_input)
            .failed_to("start a thread")?;
        // The copy ends, with or without an error, when one side leaves.
        let _ = io::copy(&mut &socket, &mut { session });
        session.shut_down(Shutdown::Read);
        Ok(())
    })
}
