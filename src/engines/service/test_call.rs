//! The request `TestCall`: calls a server's echo test, on the same route as its health check.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use engine_protocol::{ECHO_NUMBER, EchoAccount, NicConfig, Password, RunConfig, TestCallOrder};
use log_format::event::{EngineKind, Problem, TestCall, TestCallFault};
use log_format::ids::ServerId;
use traffic::test_call::{Caller, call};

use super::health_checks::{is_gateway_unresolved, route_inside};
use super::{Service, find_guest};
use crate::context::CallContext;
use crate::images::catalogue::{TEST_ACCOUNT, TEST_PASSWORD_FILE};
use crate::lxc::attach::RunningContainer;
use crate::network::sip::route::SipRoute;
use crate::problem::{IoContext, failed, missing};
use crate::records::held;

/// The maximum number of calls at once. Each holds two threads for up to half a minute.
const MAX_CALLS: usize = 32;
/// The pause before a test boot gets its second call. Its media relay or database may start late.
const BOOT_PAUSE: Duration = Duration::from_secs(5);

/// The servers that are being called.
#[derive(Default)]
pub(super) struct RunningCalls(Mutex<BTreeSet<ServerId>>);

impl Service {
    pub(super) fn test_call(
        &self,
        server: ServerId,
        nic: &NicConfig,
        order: TestCallOrder,
    ) -> Result<TestCall, Problem> {
        let account = order
            .account
            .map_or_else(|| self.account_of_template(server), Ok)?;
        let route = self
            .route_to(server, nic)
            .map_err(|problem| failed(problem.detail))?;
        {
            let mut running = held(&self.test_calls.0);
            if running.len() >= MAX_CALLS || !running.insert(server) {
                return Err(failed(
                    "another test call is in progress; try again in half a minute",
                ));
            }
        }
        let call_by = |route: &SipRoute| call_echo(route, order.port, &account);
        let result = match self.route_without_gateway(server, nic) {
            Some(inside_route) => call_by(&inside_route),
            None => call_by(&route).and_then(|first_call| {
                // The guest may have tried to resolve its gateway only during this call.
                let is_unanswered = first_call.fault == Some(TestCallFault::RegistrationUnanswered);
                let inside_route = if is_unanswered {
                    self.route_without_gateway(server, nic)
                } else {
                    None
                };
                inside_route.as_ref().map_or(Ok(first_call), call_by)
            }),
        };
        held(&self.test_calls.0).remove(&server);
        result
    }

    /// The route from a container to its own address, if its gateway does not answer ARP. Such a
    /// container can answer nothing outside its subnet, which is fine if all its phones are inside.
    fn route_without_gateway(&self, server: ServerId, nic: &NicConfig) -> Option<SipRoute> {
        let main = find_guest(&self.server_dirs.of(server))?
            .main_process()
            .filter(|main| main.engine == EngineKind::Lxc)?;
        let process = Arc::new(main.pidfd);
        is_gateway_unresolved(&process, nic).then(|| route_inside(&process, Some(nic)))
    }

    /// Calls a server in a test boot; `None` if no call can be made, which does not fail a restore
    /// test.
    pub(super) fn call_test_boot(
        &self,
        server: ServerId,
        definition: &RunConfig,
        order: &TestCallOrder,
        context: &CallContext,
    ) -> Option<TestCall> {
        let nic = definition.nic.as_ref()?;
        let first = self.test_call(server, nic, order.clone()).ok()?;
        if first.has_succeeded() {
            return Some(first);
        }
        thread::sleep(BOOT_PAUSE);
        context.check_cancelled().ok()?;
        self.test_call(server, nic, order.clone()).ok()
    }

    /// Reads a template's account for test calls. The guest has written the password, which only
    /// goes into a digest and back to that guest.
    fn account_of_template(&self, server: ServerId) -> Result<EchoAccount, Problem> {
        let container = RunningContainer::find(&self.server_dirs.of(server))?;
        let files = container
            .ok_or_else(|| failed("the server does not run"))?
            .files()?;
        let password = files.read_text(TEST_PASSWORD_FILE).trim().to_owned();
        if password.is_empty() {
            return Err(missing("the server has no account for test calls"));
        }
        Ok(EchoAccount {
            name: TEST_ACCOUNT.to_owned(),
            password: Password(password),
            echo_number: ECHO_NUMBER.to_owned(),
        })
    }
}

fn call_echo(route: &SipRoute, port: u16, account: &EchoAccount) -> Result<TestCall, Problem> {
    let caller = Caller {
        from: route.from,
        server: SocketAddr::new(route.to, port),
        account: &account.name,
        password: &account.password.0,
        echo_number: &account.echo_number,
    };
    route
        .run_in_namespace(|| call(&caller))?
        .failed_to("make the test call")
}
