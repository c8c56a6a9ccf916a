//! Bulk transfers between peers.

use log_format::ids::{LogIndex, Term};
use log_format::wal::{EntryKind, LogEntry};

use super::*;
use crate::rt::bulk::{
    BulkClient, BulkError, BulkSource, FilePart, MAX_PART, Serving, StreamRequest,
};

/// An endless log with entries of 100 KB, and one file of 2.5 MiB.
struct Source;

const FILE_BYTES: usize = 5 << 19;

impl BulkSource for Source {
    fn entries(
        &self,
        from: LogIndex,
        until: LogIndex,
        max_bytes: usize,
    ) -> Result<Vec<LogEntry>, String> {
        let entry = |index| LogEntry {
            index: LogIndex::new(index),
            term: Term::new(3),
            kind: EntryKind::Normal,
            data: vec![index.to_le_bytes()[0]; 100_000],
        };
        Ok((from.get()..until.get())
            .take(max_bytes / 100_000)
            .map(entry)
            .collect())
    }

    fn chapter_file(
        &self,
        chapter: u64,
        name: &str,
        offset: u64,
        max_bytes: usize,
    ) -> Result<FilePart, String> {
        if (chapter, name) != (7, "audit.zst") {
            return Err(format!("chapter {chapter} has no file {name}"));
        }
        let rest = FILE_BYTES - usize::try_from(offset).unwrap();
        Ok(FilePart {
            data: vec![7; rest.min(max_bytes)].into(),
            length: FILE_BYTES as u64,
        })
    }

    fn owner(&self, from: HostId, request: Bytes) -> Result<Bytes, String> {
        Ok(Bytes::from(
            [&request[..], b" of ", from.to_string().as_bytes()].concat(),
        ))
    }

    /// Sends host 1 its id, and then echoes its bytes.
    fn stream(&self, from: HostId, request: StreamRequest) -> Serving {
        Box::pin(async move {
            if from != host(1) {
                return request.refuse("only host 1").await;
            }
            let (mut input, mut output) = tokio::io::split(request.accept().await.unwrap());
            output.write_u64(from.get()).await.unwrap();
            let _ = tokio::io::copy(&mut input, &mut output).await;
        })
    }
}

fn start_bulk_server(authority: &Authority) -> Node {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let services = Services {
        bulk: Some(Arc::new(Source)),
        ..Services::default()
    };
    let peers = [(host(1), unused_address()), (host(3), unused_address())];
    Node::start_serving(listener, host(2), peers, authority.tls(2), services)
}

async fn connect_client(
    authority: &Authority,
    id: u64,
    to: &Node,
) -> Result<BulkClient, BulkError> {
    let tls = authority.tls(id);
    let identity = identity(host(id));
    BulkClient::connect(&tls, identity, host(2), to.transport.address()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_and_files_come_in_limited_parts() {
    let authority = Authority::new();
    let two = start_bulk_server(&authority);
    // Both the lower and the higher id can ask. Only raft's connection has a fixed direction.
    for id in [1, 3] {
        let mut client = connect_client(&authority, id, &two).await.unwrap();
        let entries = client
            .entries(LogIndex::new(5), LogIndex::new(90))
            .await
            .unwrap();
        assert_eq!(entries.len(), MAX_PART / 100_000);
        assert_eq!(
            (entries[0].index, entries[0].term),
            (LogIndex::new(5), Term::new(3))
        );
        assert_eq!(entries[3].data, vec![8; 100_000]);
        let mut file = Vec::new();
        loop {
            let part = client
                .chapter_file(7, "audit.zst", file.len() as u64)
                .await
                .unwrap();
            if part.data.is_empty() {
                break;
            }
            assert!(part.data.len() <= MAX_PART);
            file.extend_from_slice(&part.data);
        }
        assert_eq!(file, vec![7; FILE_BYTES]);
        assert_eq!(
            client.owner(Bytes::from_static(b"wish")).await.unwrap(),
            format!("wish of {id}")
        );
    }
    two.assert_no_input();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_names_its_reason_and_does_not_end_the_connection() {
    let authority = Authority::new();
    let two = start_bulk_server(&authority);
    let mut client = connect_client(&authority, 1, &two).await.unwrap();
    let error = client.chapter_file(8, "../../id", 0).await.unwrap_err();
    assert!(
        error.to_string().contains("chapter 8 has no file"),
        "{error}"
    );
    assert!(client.owner(Bytes::new()).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_host_gets_no_data_before_its_membership_is_known() {
    let authority = Authority::new();
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let services = Services {
        bulk: Some(Arc::new(Source)),
        join_handler: Some(Arc::new(Newer(host(2)))),
        ..Services::default()
    };
    let two = Node::start_serving(listener, host(2), [], authority.tls(2), services);
    // The greeting may be refused before or after the first request is sent.
    let fetched = async || {
        connect_client(&authority, 3, &two)
            .await?
            .owner(Bytes::new())
            .await
    };
    assert!(fetched().await.is_err());
    two.transport
        .sender()
        .set_peers(peers_at([(host(3), unused_address())]));
    assert!(fetched().await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn only_members_can_fetch_and_removed_hosts_are_disconnected_at_once() {
    let authority = Authority::new();
    let two = start_bulk_server(&authority);
    assert!(connect_client(&authority, 9, &two).await.is_err());
    assert!(connect_client(&Authority::new(), 1, &two).await.is_err());
    let mut client = connect_client(&authority, 1, &two).await.unwrap();
    assert!(client.owner(Bytes::new()).await.is_ok());
    two.transport.sender().set_peers(BTreeMap::new());
    while client.owner(Bytes::new()).await.is_ok() {}
    two.assert_no_input();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_raw_stream_carries_any_bytes_until_its_host_is_removed() {
    let authority = Authority::new();
    let two = start_bulk_server(&authority);
    let refused = connect_client(&authority, 3, &two)
        .await
        .unwrap()
        .into_stream()
        .await
        .err()
        .unwrap();
    assert_eq!(
        refused.to_string(),
        "host 2 refused the request: only host 1"
    );
    let mut stream = connect_client(&authority, 1, &two)
        .await
        .unwrap()
        .into_stream()
        .await
        .unwrap();
    assert_eq!(stream.read_u64().await.unwrap(), 1);
    stream.write_u128(u128::MAX).await.unwrap();
    stream.flush().await.unwrap();
    assert_eq!(stream.read_u128().await.unwrap(), u128::MAX);
    two.transport.sender().set_peers(BTreeMap::new());
    assert!(stream.read_u8().await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_are_limited_and_leave_room_for_catching_up() {
    let authority = Authority::new();
    let two = start_bulk_server(&authority);
    let mut streams = Vec::new();
    for _ in 0..MAX_STREAMS {
        streams.push(
            connect_client(&authority, 1, &two)
                .await
                .unwrap()
                .into_stream()
                .await
                .unwrap(),
        );
    }
    let refused = connect_client(&authority, 1, &two)
        .await
        .unwrap()
        .into_stream()
        .await
        .err()
        .unwrap();
    assert!(
        refused.to_string().contains("too many streams"),
        "{refused}"
    );
    let mut client = connect_client(&authority, 1, &two).await.unwrap();
    assert_eq!(
        client
            .entries(LogIndex::new(1), LogIndex::new(3))
            .await
            .unwrap()
            .len(),
        2
    );
}
