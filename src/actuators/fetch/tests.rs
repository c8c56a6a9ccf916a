#![expect(
    clippy::disallowed_methods,
    reason = "a server for the fetcher, with its certificate in a file"
)]

use std::io::Write as _;
use std::sync::Mutex;

use flate2::Compression;
use flate2::write::GzEncoder;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::ServerConfig;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::*;

const LIST: &str = "192.0.2.1\n192.0.2.2\n";
const MAX_BYTES: usize = 64 * 1024;

/// A server on a loopback address that responds from a table and records its requests.
struct MockHttpServer {
    port: u16,
    ca: PathBuf,
    asked: Arc<Mutex<Vec<String>>>,
}

impl MockHttpServer {
    /// Starts the server with a certificate for `localhost` and 127.0.0.1.
    async fn start(name: &str) -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let path =
            std::env::temp_dir().join(format!("palisade-fetch-{}-{name}.pem", std::process::id()));
        std::fs::write(&path, ca.pem()).unwrap();
        let key = KeyPair::generate().unwrap();
        let names = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
        let certificate = CertificateParams::new(names)
            .unwrap()
            .signed_by(&key, &ca)
            .unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let tls = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(
                vec![certificate.der().clone()],
                key.serialize_der().try_into().unwrap(),
            )
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let asked = Arc::new(Mutex::new(Vec::new()));
        let acceptor = TlsAcceptor::from(Arc::new(tls));
        let request_log = Arc::clone(&asked);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let Ok(mut stream) = acceptor.accept(stream).await else {
                    request_log.lock().unwrap().push("no TLS".to_owned());
                    continue;
                };
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n") {
                    request.push(stream.read_u8().await.unwrap());
                }
                let request = String::from_utf8(request).unwrap().to_lowercase();
                let _ = stream.write_all(&answer(&request, port)).await; // The fetcher may have enough.
                let _ = stream.shutdown().await;
                request_log.lock().unwrap().push(request);
            }
        });
        Self {
            port,
            ca: path,
            asked,
        }
    }

    fn fetcher(&self) -> Fetcher {
        let allow = BTreeSet::from(["127.0.0.0/8".parse().unwrap()]);
        Fetcher::new(
            Outside {
                allow,
                ca: Some(self.ca.clone()),
            },
            [],
        )
    }

    async fn get(&self, path: &str) -> Result<Fetched, String> {
        self.get_with(
            &self.fetcher(),
            &format!("https://localhost:{}{path}", self.port),
            None,
        )
        .await
    }

    async fn get_with(
        &self,
        fetcher: &Fetcher,
        url: &str,
        etag: Option<&str>,
    ) -> Result<Fetched, String> {
        let within = Duration::from_secs(20);
        let known = Version {
            etag: etag.map(str::to_owned),
            modified: None,
        };
        let wanted = FetchRequest {
            url,
            max_bytes: MAX_BYTES,
            within,
            known_version: Some(&known),
        };
        fetcher
            .fetch(wanted)
            .await
            .map_err(|error| error.to_string())
    }

    fn asked(&self) -> usize {
        self.asked.lock().unwrap().len()
    }
}

fn answer(request: &str, port: u16) -> Vec<u8> {
    let response = |head: &str, body: &[u8]| {
        let length = body.len();
        [
            format!("HTTP/1.1 {head}\r\ncontent-length: {length}\r\n\r\n").as_bytes(),
            body,
        ]
        .concat()
    };
    let redirect = |location: &str| response(&format!("302 Found\r\nlocation: {location}"), b"");
    match request.split(' ').nth(1).unwrap() {
        "/list" if request.contains("if-none-match: \"one\"") => response("304 Not Modified", b""),
        "/list" => response("200 OK\r\netag: \"one\"", LIST.as_bytes()),
        "/packed" => response(
            "200 OK\r\ncontent-encoding: gzip",
            &gzip(&gzip(LIST.as_bytes())),
        ),
        "/damaged" => response("200 OK", &gzip(LIST.as_bytes())[..20]),
        "/bomb" => response("200 OK", &gzip(&vec![0; 32 * MAX_BYTES])),
        "/large" => response("200 OK", &vec![b'1'; MAX_BYTES + 1]),
        "/cut-off" => b"HTTP/1.1 200 OK\r\ncontent-length: 900\r\n\r\n1".to_vec(),
        "/old/place" => redirect("there?key=1"),
        "/old/there?key=1" => redirect("/list"),
        "/elsewhere" => redirect(&format!("https://127.0.0.1:{port}/list")),
        "/in-clear" => redirect(&format!("http://localhost:{port}/list")),
        "/round" => redirect("/round"),
        _ => response("404 Not Found", b"nothing"),
    }
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn file(etag: Option<&str>) -> Result<Fetched, String> {
    Ok(Fetched::File {
        bytes: LIST.into(),
        version: Version {
            etag: etag.map(str::to_owned),
            modified: None,
        },
    })
}

#[tokio::test]
async fn a_file_comes_once_and_its_tag_saves_the_next_time() {
    let server = MockHttpServer::start("tag").await;
    assert_eq!(server.get("/list").await, file(Some("\"one\"")));
    let url = format!("https://localhost:{}/list", server.port);
    let again = server
        .get_with(&server.fetcher(), &url, Some("\"one\""))
        .await;
    assert_eq!(again, Ok(Fetched::Unchanged));
    assert_eq!(server.get("/packed").await, file(None), "packed twice");
}

#[tokio::test]
async fn a_server_may_lead_elsewhere_only_below_its_own_name() {
    let server = MockHttpServer::start("led").await;
    assert_eq!(server.get("/old/place").await, file(Some("\"one\"")));
    for (path, expected_requests) in [("/elsewhere", 1), ("/in-clear", 1), ("/round", 4)] {
        let before = server.asked();
        let url = format!("https://localhost:{}{path}", server.port);
        let wanted = FetchRequest {
            url: &url,
            max_bytes: MAX_BYTES,
            within: Duration::from_secs(20),
            known_version: None,
        };
        let refused = server.fetcher().fetch(wanted).await.unwrap_err();
        assert!(matches!(refused.reason, Reason::Redirect(_)), "{refused}");
        assert_eq!(server.asked() - before, expected_requests, "{path}");
    }
}

#[tokio::test]
async fn what_is_too_large_or_broken_is_refused_with_the_reason() {
    let server = MockHttpServer::start("broken").await;
    for (path, reason) in [
        ("/large", "it has more than 65536 bytes"),
        ("/bomb", "it has more than 65536 bytes"),
        ("/damaged", "it is packed and damaged"),
        ("/cut-off", "the server broke off"),
        ("/nothing?key=secret", "the server says 404 Not Found"),
    ] {
        let refused = server.get(path).await.unwrap_err();
        let url = format!(
            "fetch https://localhost:{}{}: ",
            server.port,
            path.split('?').next().unwrap()
        );
        assert!(
            refused.starts_with(&url) && refused.contains(reason),
            "{refused}"
        );
    }
}

#[tokio::test]
async fn private_addresses_are_refused_unless_the_configuration_names_them() {
    let server = MockHttpServer::start("inside").await;
    let allowed = server.fetcher();
    let strict = Fetcher::new(
        Outside {
            ca: Some(server.ca.clone()),
            ..Outside::default()
        },
        [],
    );
    let port = server.port;
    for url in [
        format!("https://localhost:{port}/list"),
        format!("https://[::ffff:127.0.0.1]:{port}/list"),
    ] {
        let refused = server.get_with(&strict, &url, None).await.unwrap_err();
        assert!(
            refused.contains("is this machine; if that is right, add it to outside.allow"),
            "{refused}"
        );
    }
    // These addresses are not the test's own, so only the check is called, and nothing connects.
    let metadata = allowed
        .refusal_reason("https://169.254.169.254/latest")
        .unwrap()
        .to_string();
    assert!(
        metadata.contains("169.254.169.254 is link-local"),
        "{metadata}"
    );
    let peer = Fetcher::new(Outside::default(), ["9.9.9.9".parse().unwrap()]);
    let refused = peer.refusal_reason("https://9.9.9.9/").unwrap().to_string();
    assert!(
        refused.contains("9.9.9.9 is a host of this cluster"),
        "{refused}"
    );
    assert_eq!(server.asked(), 0);
}

#[tokio::test]
async fn a_server_must_have_a_certificate_for_its_name() {
    let server = MockHttpServer::start("proof").await;
    let other = MockHttpServer::start("other").await;
    let url = format!("https://localhost:{}/list", server.port);
    let refused = server
        .get_with(&other.fetcher(), &url, None)
        .await
        .unwrap_err();
    assert!(refused.contains("invalid peer certificate"), "{refused}");
    let empty = std::env::temp_dir().join("palisade-fetch-no-such-file.pem");
    let lost = Outside {
        ca: Some(empty),
        ..server.fetcher().outside
    };
    let refused = server
        .get_with(&Fetcher::new(lost, []), &url, None)
        .await
        .unwrap_err();
    assert!(
        refused.contains("install the package ca-certificates"),
        "{refused}"
    );
}

#[tokio::test]
async fn authorities_are_read_as_windows_saves_them() {
    let server = MockHttpServer::start("windows").await;
    let pem = format!(
        "\u{feff}{}",
        std::fs::read_to_string(&server.ca)
            .unwrap()
            .replace('\n', "\r\n")
    );
    for bytes in [
        pem.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        pem.into_bytes(),
    ] {
        std::fs::write(&server.ca, bytes).unwrap();
        server.get("/list").await.unwrap();
    }
}

#[test]
fn secrets_of_a_url_are_not_shown() {
    assert_eq!(
        redacted_url("https://example.net/list?key=secret"),
        "https://example.net/list"
    );
    assert_eq!(
        redacted_url("https://me:secret@example.net/list#x"),
        "https://example.net/list"
    );
    assert!(Target::parse("https://me:secret@example.net/list").is_none());
}
