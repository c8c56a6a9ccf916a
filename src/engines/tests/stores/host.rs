//! A host with one pool. The test fills and reads its volumes; a service does its transfers.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::{EngineRequest, EpochToken, TransferRequest};
use engines::stores::{CallContext, DISK, Pools, VolumeStore};
use engines::{Client, streams};
use log_format::event::{PoolSite, Problem, StoreKind, Transfer};
use log_format::ids::{Epoch, HostId, RecoveryPointId, ServerId, TaskId};
use tokio::net::{TcpListener, TcpStream};

use crate::machine::{SCRATCH, noise, sh};

/// The near end and the far end of a connection.
type StreamEnds = (TcpStream, TcpStream);

pub(crate) const POOL: &str = "main";
pub(crate) const SERVER: ServerId = ServerId::new([0xa1; 16]);
/// Holds the volumes that a test makes to read a snapshot.
const READER: ServerId = ServerId::new([0xee; 16]);
pub(crate) const MIB: usize = 1 << 20;

pub(crate) fn point(number: u16) -> RecoveryPointId {
    RecoveryPointId::new((u128::from(number) * 0x1_0001).to_be_bytes())
}

pub(crate) fn transfer_request(number: u16, expected_base: Option<u16>) -> TransferRequest {
    TransferRequest {
        is_return: false,
        task: TaskId::default(),
        epoch_token: EpochToken {
            server: SERVER,
            epoch: Epoch::new(1),
        },
        point: point(number),
        from_pool: POOL.to_owned(),
        to_host: HostId::new(2),
        to_pool: POOL.to_owned(),
        expected_base: expected_base.map(point),
        limit_mbps: None,
    }
}

pub(crate) struct Host {
    pub(crate) client: Client,
    pub(crate) store: Arc<dyn VolumeStore>,
    /// The name of the store's pool. In a shared pool, that is the server's image.
    pub(crate) pool: String,
    service: Option<Child>,
}

impl Host {
    /// Makes a host without starting its service.
    pub(crate) fn new(name: &str, kind: StoreKind, site: &PoolSite) -> Self {
        let client = Client::for_data_folder(&Path::new(SCRATCH).join(name));
        let pools = Pools::open(client.directory()).unwrap();
        let pool = if kind == StoreKind::Rbd {
            crate::rbd::make_image(&pools, name)
        } else {
            pools
                .make(POOL, kind, site, &CallContext::default())
                .unwrap();
            POOL.to_owned()
        };
        Self {
            client,
            store: pools.get(&pool).unwrap(),
            pool,
            service: None,
        }
    }

    /// The folder with the pool's records and its mount.
    pub(crate) fn folder(&self) -> PathBuf {
        self.client
            .directory()
            .join("pools")
            .join(self.pool.replace('@', "/"))
    }

    pub(crate) async fn serving(name: &str, kind: StoreKind) -> Self {
        let mut host = Self::new(name, kind, &PoolSite::Loop(512 << 20));
        host.start(&[]).await;
        host
    }

    /// Starts the service under these programs.
    pub(crate) async fn start(&mut self, wrapper: &[&str]) {
        let mut service = Command::new("env");
        service.args(wrapper).args([
            env!("CARGO_BIN_EXE_engines-under-test"),
            "engines",
            "--user",
            "0",
            "--directory",
        ]);
        let service = self
            .service
            .insert(service.arg(self.client.directory()).spawn().unwrap());
        let mut tries = tokio::time::interval(Duration::from_millis(10));
        while self.client.execute(EngineRequest::Observe).await.is_err() {
            assert_eq!(service.try_wait().unwrap(), None);
            tries.tick().await;
        }
        if self.pool != POOL {
            // The service opens an image at its first use, and sweeps it then.
            self.client
                .execute(EngineRequest::Points {
                    server: SERVER,
                    pool: POOL.to_owned(),
                })
                .await
                .unwrap();
        }
    }

    pub(crate) fn kill(&mut self) {
        let mut service = self.service.take().unwrap();
        service.kill().unwrap();
        service.wait().unwrap();
    }

    /// Makes the volume, with this many bytes of data, and returns them.
    pub(crate) fn create_volume(&self, length: usize) -> Vec<u8> {
        let draft = self
            .store
            .draft(SERVER, None, &CallContext::default())
            .unwrap();
        let data = noise(0, length);
        fs::write(draft.join("launch.json"), "small").unwrap();
        self.write(&draft, 0, &data);
        self.store.finish(SERVER).unwrap();
        data
    }

    pub(crate) fn volume(&self) -> PathBuf {
        self.store.volume(SERVER).unwrap().unwrap()
    }

    /// Overwrites a part of the volume's data, takes a snapshot, and returns all data.
    pub(crate) fn write_and_snapshot(&self, offset: usize, bytes: &[u8], number: u16) -> Vec<u8> {
        self.write(&self.volume(), offset, bytes);
        self.snapshot(number);
        self.read(&self.volume())
    }

    pub(crate) fn snapshot(&self, number: u16) {
        self.store
            .snapshot(SERVER, point(number), None, &CallContext::default())
            .unwrap();
    }

    pub(crate) fn restore(&self, server: ServerId, number: u16) -> PathBuf {
        self.store
            .draft(
                server,
                Some((SERVER, point(number))),
                &CallContext::default(),
            )
            .unwrap();
        self.store.finish(server).unwrap()
    }

    pub(crate) fn points(&self) -> Vec<u16> {
        self.store
            .snapshots(SERVER)
            .unwrap()
            .iter()
            .map(|snapshot| u128::from_be_bytes(snapshot.point.get()) as u16)
            .collect()
    }

    #[track_caller]
    pub(crate) fn assert_holds(&self, number: u16, data: &[u8]) {
        assert!(
            self.read(&self.restore(READER, number)) == data,
            "snapshot {number} has other data"
        );
        self.store.wipe(READER).unwrap();
    }

    pub(crate) async fn drop_point(&self, number: u16) {
        let request = EngineRequest::DropSnapshot {
            server: SERVER,
            pool: POOL.to_owned(),
            point: point(number),
        };
        self.client.execute(request).await.unwrap();
    }

    /// All that the pool has of servers.
    pub(crate) fn contents(&self) -> String {
        let folder = self.folder().display().to_string();
        let files = sh(&format!(
            "find {folder} -printf '/%P\\n' | grep -E '[0-9a-f]{{32}}' || true"
        ));
        match self.store.kind() {
            StoreKind::Zfs => {
                files
                    + &sh(&format!(
                        "cd {folder}; zfs list -Hr -t all -o name $(findmnt -no source mount) | tail -n +2"
                    ))
            }
            StoreKind::Btrfs | StoreKind::Qcow2 | StoreKind::Rbd => files,
        }
    }

    pub(crate) fn write(&self, folder: &Path, offset: usize, bytes: &[u8]) {
        let raw = self.raw_data_file(folder);
        let disk = folder.join(DISK);
        File::options()
            .create(true)
            .truncate(false)
            .write(true)
            .open(&raw)
            .unwrap()
            .write_all_at(bytes, offset as u64)
            .unwrap();
        if self.store.kind() == StoreKind::Qcow2 {
            sh(&format!(
                "qemu-img convert -f raw -O qcow2 {0} {1}; rm {0}",
                raw.display(),
                disk.display()
            ));
        }
    }

    pub(crate) fn read(&self, folder: &Path) -> Vec<u8> {
        assert_eq!(fs::read(folder.join("launch.json")).unwrap(), b"small");
        fs::read(self.raw_data_file(folder)).unwrap()
    }

    /// The data of a volume as a plain file.
    fn raw_data_file(&self, folder: &Path) -> PathBuf {
        if self.store.kind() != StoreKind::Qcow2 {
            return folder.join("data");
        }
        let raw = Path::new(SCRATCH).join("raw");
        let disk = folder.join(DISK);
        sh(&format!(
            "rm -f {1}; [ ! -e {0} ] || qemu-img convert -f qcow2 -O raw {0} {1}",
            disk.display(),
            raw.display()
        ));
        raw
    }

    pub(crate) async fn ship(
        &self,
        target: &Self,
        shipment: &TransferRequest,
    ) -> Result<Transfer, Problem> {
        ship(&self.client, &target.client, connection().await, shipment).await
    }
}

impl Drop for Host {
    /// A device of the kernel's RBD would outlive the test, and wait for its Ceph.
    fn drop(&mut self) {
        if self.pool != POOL {
            if self.service.is_some() {
                self.kill();
            }
            Pools::disconnect_images(self.client.directory()).unwrap();
        }
    }
}

pub(crate) async fn connection() -> (TcpStream, TcpStream) {
    connect(TcpListener::bind("127.0.0.1:0").await.unwrap()).await
}

pub(crate) async fn connect(listener: TcpListener) -> (TcpStream, TcpStream) {
    let near = TcpStream::connect(listener.local_addr().unwrap())
        .await
        .unwrap();
    let far = listener.accept().await.unwrap().0;
    near.set_nodelay(true).and(far.set_nodelay(true)).unwrap();
    (near, far)
}

/// Transfers a snapshot over the two ends of a connection. A second stream, if one follows, gets a
/// connection of its own.
pub(crate) async fn ship(
    source: &Client,
    target: &Client,
    ends: StreamEnds,
    shipment: &TransferRequest,
) -> Result<Transfer, Problem> {
    let (near, far) = ends;
    /// Checks at compile time that a future is `Send`, since the host process runs both sides as
    /// tasks.
    fn sendable<F: Send>(future: F) -> F {
        future
    }
    let mut done_bytes = 0;
    let mut first = Some(near);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let connect = || {
        let first = first.take();
        async move {
            match first {
                Some(near) => Ok(near),
                None => Ok(TcpStream::connect(address).await.unwrap()),
            }
        }
    };
    let sending = sendable(streams::ship(source, connect, shipment, |progress| {
        done_bytes = progress.done_bytes
    }));
    let receive = |far| {
        sendable(streams::receive(target, far, |_| async {
            Ok(Default::default())
        }))
    };
    let (has_ended, ending) = tokio::sync::oneshot::channel();
    let receiving = async {
        let received = receive(far).await;
        tokio::select! {
            biased;
            second = listener.accept() => receive(second.unwrap().0).await,
            _ = ending => received,
        }
    };
    let (sent, received) = tokio::join!(async { (sending.await, has_ended.send(())).0 }, receiving);
    if let Ok(transfer) = &sent {
        assert_eq!(
            (received, done_bytes),
            (Ok(()), transfer.resumed_from + transfer.rate.bytes)
        );
    }
    sent
}
