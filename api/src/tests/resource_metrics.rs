//! Histories, loads and their metrics: who sees what. `tests/it/servers/figures.rs` measures real
//! servers.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::StatusCode;
use log_format::ids::{HostId, ServerId};
use projections::alerts::readiness_report::HostMemory;
use serde_json::{Value, json};

use super::compute::set_up;
use super::host::Host;
use super::world::World;
use crate::dto::compute::{HostLoad, HostProcess, ServerFigures};
use crate::ports::{HistoryStep, LatestMetrics, Reads, ResourceMetrics};

/// Hosts that know processor and received traffic of each server, and nothing else of it.
pub(super) struct FakeMetrics(pub(super) Arc<World>);

impl FakeMetrics {
    fn resource_metrics(&self) -> ServerFigures {
        let at = self.0.now().into();
        ServerFigures {
            at,
            cpu_percent: Some(7.0),
            received_bits_per_second: Some(800),
            ..ServerFigures::default()
        }
    }
}

impl ResourceMetrics for FakeMetrics {
    fn latest(&self) -> Arc<LatestMetrics> {
        let resource_metrics = self.resource_metrics();
        let servers = self
            .0
            .views()
            .compute
            .inventory()
            .servers()
            .map(|server| (server.id, resource_metrics.clone()))
            .collect();
        let host = HostLoad {
            load_average: Some([1.5, 1.0, 0.5]),
            ..HostLoad::default()
        };
        Arc::new(LatestMetrics { host, servers })
    }

    fn history(
        &self,
        _: HostId,
        _: ServerId,
        _: HistoryStep,
    ) -> BoxFuture<'_, Option<Vec<ServerFigures>>> {
        std::future::ready(Some(vec![self.resource_metrics()])).boxed()
    }

    fn host_history(
        &self,
        host: HostId,
        step: HistoryStep,
    ) -> BoxFuture<'_, Option<Vec<ServerFigures>>> {
        self.history(host, ServerId::default(), step)
    }

    fn recent_load(&self, _: HostId) -> BoxFuture<'_, Option<HostLoad>> {
        std::future::ready(Some(HostLoad {
            cpu_percent: Some(12.5),
            ..HostLoad::default()
        }))
        .boxed()
    }

    fn memory(&self, _: HostId) -> BoxFuture<'_, Option<HostMemory>> {
        std::future::ready(None).boxed()
    }

    fn open_usage(
        &self,
        _: HostId,
    ) -> BoxFuture<'_, Option<Vec<(HostId, projections::customers::meter::OpenDays)>>> {
        std::future::ready(None).boxed()
    }

    fn load(&self, _: HostId) -> BoxFuture<'_, HostLoad> {
        let processes = vec![HostProcess::default()];
        std::future::ready(HostLoad {
            processes,
            ..self.latest().host.clone()
        })
        .boxed()
    }
}

#[tokio::test]
async fn a_customer_sees_only_the_history_of_own_servers_and_no_host() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let customer = host
        .world
        .views()
        .compute
        .inventory()
        .server_named("bank1")
        .unwrap()
        .profile
        .customer
        .clone();
    let customer = host
        .user("ana@a.net", "partition-admin", &[&customer])
        .await;
    let history = customer
        .get("/api/v1/vps/bank1/history?step=hour")
        .await
        .ok();
    assert_eq!(
        (&history["step_seconds"], &history["complete"]),
        (&json!(3_600), &json!(true))
    );
    assert_eq!(
        (
            &history["items"][0]["cpu_percent"],
            &history["items"][0]["phones"]
        ),
        (&json!(7.0), &Value::Null)
    );
    for path in [
        "/api/v1/vps/pbx1/history",
        "/api/v1/hosts/pbx-b/load",
        "/api/v1/hosts/pbx-b/history",
    ] {
        assert_eq!(
            customer.get(path).await.status,
            StatusCode::NOT_FOUND,
            "{path}"
        );
        host.local_client().get(path).await.ok();
    }
    assert_eq!(
        customer
            .get("/api/v1/vps/bank1/history?step=day")
            .await
            .code(),
        "invalid_parameter"
    );
}

#[tokio::test]
async fn an_unknown_figure_has_no_series() {
    let host = Host::with_customers().await;
    set_up(&host).await;
    let text = host.local_client().get("/metrics").await.body;
    let values = |start: &str| {
        let series = text.lines().filter(|line| line.starts_with(start));
        Vec::from_iter(series.map(|line| line.rsplit(' ').next().unwrap()))
    };
    assert_eq!(
        values(r#"palisade_vps_cpu_ratio{server="pbx1",partition="system"}"#),
        ["0.07"],
        "{text}"
    );
    assert_eq!(
        values(r#"palisade_vps_received_bytes_per_second{server="pbx1""#),
        ["100"]
    );
    assert_eq!(values(r#"palisade_vps_endings{server="bank1""#), ["2"]);
    assert_eq!(values("palisade_vps_backup_age_seconds"), ["0", "0"]);
    assert_eq!(values("palisade_host_load_average"), ["1.5", "1", "0.5"]);
    for unknown in [
        "vps_phones",
        "vps_answering",
        "vps_sent",
        "vps_disk",
        "vps_copy",
        "host_cpu",
    ] {
        assert_eq!(values(&format!("palisade_{unknown}")), [""; 0], "{unknown}");
    }
}
