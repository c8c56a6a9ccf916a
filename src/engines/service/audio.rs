//! Handles the request `Audio`: attaches the audio classifier to servers' ports, and reads it.

use std::collections::BTreeMap;
use std::sync::Mutex;

use engine_protocol::audio::ServerAudio;
use log_format::event::Problem;
use log_format::ids::ServerId;

use super::{Service, find_guest};
use crate::network::audio::AudioCounters;
use crate::network::classifier::is_port_gone;
use crate::network::{netlink, ports};
use crate::problem::IoContext;
use crate::records::held;

#[derive(Default)]
pub(super) struct Audio(Mutex<State>);

#[derive(Default)]
struct State {
    /// The classifier's counters; `None` until they are loaded for the first running server.
    counters: Option<Result<AudioCounters, Problem>>,
    /// The ports that have the classifier, each with the position of its server.
    attached: BTreeMap<u32, usize>,
    /// The servers and all their ports, as of the last time that they were matched.
    matched: (Vec<ServerId>, Vec<u32>),
}

impl Service {
    pub(super) fn read_audio_counters(
        &self,
        wanted: &[ServerId],
    ) -> Result<Vec<ServerAudio>, Problem> {
        let runs = self.runs.live_runs();
        let running = Vec::from_iter(
            wanted
                .iter()
                .copied()
                .filter(|server_id| runs.contains_key(server_id)),
        );
        let State {
            counters,
            attached,
            matched,
        } = &mut *held(&self.audio.0);
        if running.is_empty() && attached.is_empty() {
            return Ok(Vec::new());
        }
        let counters = counters
            .get_or_insert_with(AudioCounters::load)
            .as_mut()
            .map_err(|problem| problem.clone())?;
        let links = netlink::links().failed_to("list the host's interfaces")?;
        let plugged = links
            .iter()
            .filter(|link| ports::is_server_port(link) && link.is_up);
        let current = (running, Vec::from_iter(plugged.map(|link| link.number)));
        let mut servers = Vec::from_iter(current.0.iter().map(|&server_id| ServerAudio {
            server: server_id,
            ..ServerAudio::default()
        }));
        if current != *matched {
            let mut port_owners = BTreeMap::new();
            let mut has_all_ports = true;
            for (position, server_id) in current.0.iter().enumerate() {
                let server_ports = find_guest(&self.server_dirs.of(*server_id))
                    .and_then(|guest| guest.ports(&links).ok());
                has_all_ports &= server_ports.is_some();
                port_owners.extend(
                    server_ports
                        .into_iter()
                        .flatten()
                        .map(|port| (port.number, position)),
                );
            }
            for port in port_owners
                .keys()
                .filter(|port| !attached.contains_key(port))
            {
                let outcome = counters.attach(*port).or_else(|error| {
                    if is_port_gone(&error) {
                        Ok(())
                    } else {
                        Err(error)
                    }
                });
                outcome.failed_to("attach the classifier for audio")?;
            }
            for port in attached
                .keys()
                .filter(|port| !port_owners.contains_key(port))
            {
                counters.detach(*port);
            }
            *attached = port_owners;
            *matched = if has_all_ports {
                current
            } else {
                Default::default()
            };
        }
        counters.read(attached, &mut servers);
        servers.retain(|server| server.now != 0);
        for server in servers
            .iter_mut()
            .filter(|server| !server.streams.is_empty())
        {
            server.pressure =
                find_guest(&self.server_dirs.of(server.server)).and_then(|guest| guest.pressure());
        }
        Ok(servers)
    }
}
