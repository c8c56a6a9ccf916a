//! Copies an image into a pool of this host, from another pool that has it.

use std::time::Duration;

use api::ports::GuestSession;
use engine_protocol::Progress;
use engine_protocol::session::{Frame, SessionRequest};
use log_format::event::{PoolRef, Problem, ProblemCode};
use log_format::ids::ImageId;
use projections::cluster::HostState;
use projections::inventory::AddedImage;
use tokio::time::timeout;

use super::host::EngineHost;

/// A copy of an image fails when no data has moved for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);

impl EngineHost {
    /// Tries to copy the image from each pool that has it: this host's pools first, and those of
    /// unreachable hosts last.
    pub(super) async fn fetch_image(
        &self,
        id: ImageId,
        pool: &str,
        report_progress: impl Fn(Progress),
    ) -> Result<(), Problem> {
        let missing = |detail: String| Problem::new(ProblemCode::Missing, detail);
        let added = self.host.views().compute.inventory().image(id).cloned();
        let AddedImage { image, places } =
            added.ok_or_else(|| missing("the image was removed".to_owned()))?;
        let mut sources = Vec::from_iter(
            places
                .into_iter()
                .filter(|source| (source.host, &*source.pool) != (self.local_host_id(), pool)),
        );
        let is_silent = |host| {
            self.host
                .views()
                .hosts
                .get(host)
                .is_none_or(|row| row.state != HostState::Active)
        };
        sources.sort_by_key(|source| (source.host != self.local_host_id(), is_silent(source.host)));
        let mut result = Err(missing(format!(
            "no pool holds the image {} any more; remove it and add it again",
            image.name
        )));
        let report_progress = |done_bytes: u64| {
            report_progress(Progress {
                done_bytes,
                total_bytes: Some(image.bytes.max(done_bytes)),
                ..Progress::default()
            });
        };
        for source in sources {
            result = self.copy_image(id, source, pool, &report_progress).await;
            if result
                .as_ref()
                .err()
                .is_none_or(|problem| problem.code == ProblemCode::NoSpace)
            {
                break;
            }
        }
        result
    }

    async fn copy_image(
        &self,
        id: ImageId,
        from: PoolRef,
        pool: &str,
        report_progress: &impl Fn(u64),
    ) -> Result<(), Problem> {
        let mut export = self
            .open_session_at(from.host, SessionRequest::ExportImage(id, from.pool))
            .await?;
        let GuestSession { input, mut output } = self
            .open_session_at(
                self.local_host_id(),
                SessionRequest::ImportImage(id, pool.to_owned()),
            )
            .await?;
        let forwarding = async {
            let mut done_bytes = 0;
            loop {
                let frame = match timeout(STALL_TIMEOUT, export.output.recv()).await {
                    Ok(Some(Frame::Data(bytes))) => {
                        done_bytes += bytes.len() as u64;
                        Frame::Data(bytes)
                    }
                    Ok(Some(Frame::Exit(_))) => Frame::End,
                    Ok(Some(Frame::Failed(problem))) => return problem,
                    Ok(_) | Err(_) => {
                        return Problem::new(
                            ProblemCode::CopyTimeout,
                            "the copy of the image has stalled",
                        );
                    }
                };
                let is_last = frame == Frame::End;
                if input.send(frame).await.is_err() || is_last {
                    // The importing service's last frame says how the copy has ended.
                    return std::future::pending().await;
                }
                report_progress(done_bytes);
            }
        };
        tokio::select! {
            biased;
            last = output.recv() => if let Some(Frame::Failed(problem)) = last { Err(problem) } else { Ok(()) },
            problem = forwarding => Err(problem),
        }
    }
}
