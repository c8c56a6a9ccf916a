//! The pools of this host.
//!
//! The body follows with the first store; the signatures stay:
//!
//! ```text
//! Pools::open(folder: &Path) -> Result<Pools, Problem>     the service's folder; mounts what it can
//! pools.make(name: &str, kind: StoreKind, site: &PoolSite, work: &Work) -> Result<(), Problem>
//! pools.get(name: &str) -> Result<Arc<dyn VolumeStore>, Problem>
//! pools.usable() -> Vec<(String, Arc<dyn VolumeStore>)>
//! pools.find_volume(vps: VpsId) -> Result<Option<(Arc<dyn VolumeStore>, PathBuf)>, Problem>
//! pools.survey() -> Vec<Pool>
//! Pools::stores() -> Vec<(StoreKind, Option<Lack>)>
//! pools.space() -> Vec<Space>
//! pools.sweep()                                            hourly; `open` does it too
//! program::command(name) -> Command                        dies with the thread that starts it
//! program::run(&mut Command, &Work) -> Result<String, Problem>
//! program::is_installed(name) -> bool
//! ```
