//! Measures this host's load when it is asked for. Only the engine service can see all processes.

use std::time::Duration;

use api::escape_for_display;
use api_types::compute::{HostLoad, HostProcess, ServerName};
use engine_protocol::{BusiestProcesses, EngineRequest, EngineResponse};
use engines::Client;
use futures_util::future::join;
use tokio::time::{sleep, timeout};

use super::machine::Machine;
use crate::runtime::handle::HostHandle;

/// The shortest time over which the use of the processors is measured.
const CPU_SAMPLE_TIME: Duration = Duration::from_millis(500);
/// The timeout for the list of processes. The engine service answers after 1.5 s with what it has,
/// provided that it gets any CPU time.
const PROCESSES_TIMEOUT: Duration = Duration::from_millis(2_500);

pub(super) async fn measure(host: &HostHandle, engines: &Client) -> HostLoad {
    let earlier = Machine::read();
    let processes_request = timeout(
        PROCESSES_TIMEOUT,
        engines.execute(EngineRequest::BusiestProcesses),
    );
    let (answer, ()) = join(processes_request, sleep(CPU_SAMPLE_TIME)).await;
    let load = Machine::read().load_since(&earlier);
    let Ok(Ok(EngineResponse::BusiestProcesses(BusiestProcesses {
        processes,
        stale_millis,
    }))) = answer
    else {
        return load;
    };
    let now = host.clocks.now().wall;
    let views = host.views();
    let processes = processes.into_iter().map(|(process, server)| HostProcess {
        id: process.id,
        name: escape_for_display(&process.name),
        cpu_percent: f64::from(process.cpu_permille) / 10.0,
        memory_bytes: process.memory_bytes,
        server: server.and_then(|id| {
            Some(ServerName::new(
                id,
                &views.compute.inventory().server(id)?.profile.name,
            ))
        }),
    });
    let stale_since = stale_millis.map(|millis| now.before(Duration::from_millis(millis)).into());
    HostLoad {
        processes: processes.collect(),
        stale_since,
        ..load
    }
}
