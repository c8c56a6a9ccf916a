//! The rule for entering a server: with a command, a shell, or a copy of files.

use log_format::event::{EngineKind, GuestAccess, Privilege, ServerEntered};
use log_format::ids::ServerId;

use super::Rules;
use crate::common::Refused;
use crate::inventory::Decided;

/// The longest path that Linux allows, in bytes. It also limits the recorded names of programs and
/// users.
const LONGEST_PATH: usize = 4_095;

impl Rules<'_> {
    /// The event that puts an access into the audit log. The API opens the session only after it.
    pub(crate) fn record_guest_access(self, id: ServerId, access: GuestAccess) -> Decided {
        let (subject, engine) = if let GuestAccess::Download {
            point: Some(point), ..
        }
        | GuestAccess::Export(Some(point)) = access
        {
            // A backup can be read after its server was deleted.
            let point = Some(self.find_point(point)?).filter(|point| point.server == id);
            let point = point.ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?;
            self.base.rights.require(Privilege::ServerEnter)?;
            (self.copies().subject_of(point), point.profile.engine)
        } else {
            let server = self.base.server(id, Privilege::ServerEnter)?;
            self.base.refuse_if_busy(server, |task| {
                task.controls_start_and_stop() && access != GuestAccess::Output
            })?;
            (server.subject(), server.profile.engine)
        };
        // On a VM, the serial console takes the place of a container's shell.
        let is_console = engine == EngineKind::Qemu && matches!(access, GuestAccess::Shell { .. });
        let access = if is_console {
            GuestAccess::Console
        } else {
            access
        };
        Self::check_engine(&subject.name, engine, &access)?;
        check_access(&access)?;
        let is_export = matches!(access, GuestAccess::Export(_));
        let mut events = vec![
            ServerEntered {
                subject: subject.clone(),
                access,
            }
            .into(),
        ];
        if is_export {
            events.extend(
                self.networks()
                    .keys_copied_event(subject, engine, self.base.now.clock),
            );
        }
        Ok(events)
    }

    /// Refuses a kind of access that this kind of server does not have.
    fn check_engine(name: &str, engine: EngineKind, access: &GuestAccess) -> Result<(), Refused> {
        match (engine, access) {
            (EngineKind::Lxc, GuestAccess::Screen) => {
                let detail =
                    format!("{name} is a container, which has no screen; use its terminal");
                Err(Refused::conflict("not_a_machine", detail))
            }
            (EngineKind::Qemu, GuestAccess::Download { point: Some(_), .. }) => {
                let advice = "restore it as another server, and take the files from there";
                Err(Refused::conflict(
                    "not_a_container",
                    format!("{name} is a virtual machine; {advice}"),
                ))
            }
            _ => Ok(()),
        }
    }
}

pub(crate) fn check_access(access: &GuestAccess) -> Result<(), Refused> {
    let check = |field, text: &String, required_prefix: &str, example: &str| {
        let is_valid = !text.is_empty()
            && text.starts_with(required_prefix)
            && text.len() <= LONGEST_PATH
            && !text.contains('\0');
        is_valid
            .then_some(())
            .ok_or_else(|| Refused::invalid(field, text, format!("is not {example}")))
    };
    let check_user = |user| check("user", user, "", "a user of the guest, such as root");
    match access {
        GuestAccess::Command { program, user } => {
            check("command", program, "", "a program, such as ls").and_then(|()| check_user(user))
        }
        GuestAccess::Shell { user } => check_user(user),
        GuestAccess::Output
        | GuestAccess::Console
        | GuestAccess::Screen
        | GuestAccess::Password
        | GuestAccess::Export(_) => Ok(()),
        GuestAccess::Download { path, .. } | GuestAccess::Upload { path } => check(
            "path",
            path,
            "/",
            "a full path inside the guest, such as /etc/hosts",
        ),
    }
}
