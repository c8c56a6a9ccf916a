//! Reads an OCI image layout: a folder with `index.json` and blobs that are named by their digests.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use data_encoding::HEXLOWER;
use log_format::event::Problem;
use ring::digest::{Context, SHA256, SHA512};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::layer;
use super::root::Root;
use crate::lxc::launch::{Launch, parse_signal};
use crate::problem::{IoContext, invalid, quoted};
use crate::records;
use crate::stores::CallContext;
use crate::user::User;

/// How deeply indexes may be nested: an index may list further indexes.
const MAX_NESTING: usize = 4;
const MAX_LAYERS: usize = 256;
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
const ZSTD_MAGIC: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

/// An OCI index, which has `manifests`, or a manifest, which has the other fields.
#[derive(Deserialize)]
struct Listing {
    #[serde(default)]
    manifests: Vec<Descriptor>,
    config: Option<Descriptor>,
    #[serde(default)]
    layers: Vec<Descriptor>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: String,
    size: u64,
    platform: Option<Platform>,
}

#[derive(Deserialize)]
struct Platform {
    architecture: String,
    os: String,
}

#[derive(Deserialize)]
struct Image {
    #[serde(flatten)]
    platform: Platform,
    config: Option<Config>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Config {
    user: Option<String>,
    env: Option<Vec<String>>,
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    working_dir: Option<String>,
    stop_signal: Option<String>,
}

struct Layout<'a> {
    path: &'a Path,
    reader: User,
    context: &'a CallContext,
}

/// A blob that is hashed while it is read, since its file could change between a separate check and
/// a second read.
struct Blob<'a> {
    file: io::Take<File>,
    descriptor: &'a Descriptor,
    hash: Context,
    bytes: u64,
    /// Called with the number of bytes read so far; an error cancels the read.
    watch: &'a dyn Fn(u64) -> Result<(), Problem>,
}

/// Unpacks the image for this machine's architecture. After an error the files are unusable.
pub(super) fn unpack(
    path: &Path,
    reader: User,
    root: &Root,
    context: &CallContext,
) -> Result<Launch, Problem> {
    let layout = Layout { path, reader, context };
    let (config, layers) = layout.manifest()?;
    let image: Image = layout.read_json_blob(&config)?;
    if !image.platform.matches_host() {
        let platform = quoted(format!("{}/{}", image.platform.os, image.platform.architecture));
        return Err(invalid(format!(
            "the image is for {platform}; this host needs linux/{}",
            architecture()
        )));
    }
    let total = layers.iter().fold(0, |sum: u64, layer| sum.saturating_add(layer.size));
    let mut before = 0;
    for descriptor in &layers {
        let watch = |bytes| {
            context.report(before + bytes, Some(total));
            context.check()
        };
        let mut blob = layout.blob(descriptor, &watch)?;
        let applied =
            decompressed(&mut blob).doing("read a layer").and_then(|tar| layer::apply(tar, root, context));
        // A wrong digest is reported first, since it explains any error in unpacking.
        blob.verify().and(applied)?;
        before += descriptor.size;
    }
    launch_from_config(image.config.unwrap_or_default(), root)
}

impl Layout<'_> {
    fn manifest(&self) -> Result<(Descriptor, Vec<Descriptor>), Problem> {
        let index = records::contents(self.reader.open_image(&self.path.join("index.json"))?);
        let mut listing: Listing = parse(&index.doing("read index.json")?, "index.json")?;
        for _ in 0..MAX_NESTING {
            listing.manifests.retain(|listed| listed.platform.as_ref().is_none_or(Platform::matches_host));
            listing.manifests.dedup_by(|one, other| one.digest == other.digest);
            let [only] = listing.manifests.as_slice() else {
                let (count, architecture) = (listing.manifests.len(), architecture());
                return Err(invalid(format!(
                    "the layout has {count} images for linux/{architecture}; it needs one"
                )));
            };
            listing = self.read_json_blob(only)?;
            if listing.layers.len() > MAX_LAYERS {
                return Err(invalid(format!("the image has more than {MAX_LAYERS} layers")));
            }
            if let Some(config) = listing.config {
                return Ok((config, listing.layers));
            }
        }
        Err(invalid(format!("the layout's indexes are nested more than {MAX_NESTING} deep")))
    }

    fn read_json_blob<T: DeserializeOwned>(&self, descriptor: &Descriptor) -> Result<T, Problem> {
        let watch = |_| self.context.check();
        let mut blob = self.blob(descriptor, &watch)?;
        let bytes = records::contents(&mut blob).doing(format_args!("read {}", descriptor.digest))?;
        blob.verify()?;
        parse(&bytes, &descriptor.digest)
    }

    fn blob<'b>(
        &self,
        descriptor: &'b Descriptor,
        watch: &'b dyn Fn(u64) -> Result<(), Problem>,
    ) -> Result<Blob<'b>, Problem> {
        let (name, digits) = descriptor.digest.split_once(':').unwrap_or_default();
        let algorithm = match (name, HEXLOWER.decode(digits.as_bytes()).map(|bytes| bytes.len())) {
            ("sha256", Ok(32)) => &SHA256,
            ("sha512", Ok(64)) => &SHA512,
            _ => {
                return Err(invalid(format!("{} is not a digest like sha256:…", quoted(&descriptor.digest))));
            }
        };
        let file = self.reader.open_image(&self.path.join("blobs").join(name).join(digits))?;
        let file = file.take(descriptor.size.saturating_add(1));
        Ok(Blob { file, descriptor, hash: Context::new(algorithm), bytes: 0, watch })
    }
}

impl Blob<'_> {
    fn verify(mut self) -> Result<(), Problem> {
        let Descriptor { digest, size, .. } = self.descriptor;
        io::copy(&mut self, &mut io::sink()).doing(format_args!("read {digest}"))?;
        if self.bytes == *size && digest.ends_with(&HEXLOWER.encode(self.hash.finish().as_ref())) {
            return Ok(());
        }
        Err(invalid(format!("the blob {digest} does not match its digest; copy the image again")))
    }
}

impl Read for Blob<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.file.read(buffer)?;
        self.hash.update(buffer.get(..length).unwrap_or_default());
        self.bytes += length as u64;
        (self.watch)(self.bytes).map_err(io::Error::other)?;
        Ok(length)
    }
}

impl Platform {
    fn matches_host(&self) -> bool {
        self.os == "linux" && self.architecture == architecture()
    }
}

fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        same => same,
    }
}

fn parse<T: DeserializeOwned>(bytes: &[u8], name: &str) -> Result<T, Problem> {
    serde_json::from_slice(bytes)
        .map_err(|error| invalid(format!("{name} is not part of an OCI image: {error}")))
}

fn decompressed<'a>(blob: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut blob = BufReader::with_capacity(64 << 10, blob);
    let start = blob.fill_buf()?;
    Ok(if start.starts_with(GZIP_MAGIC) {
        Box::new(flate2::bufread::MultiGzDecoder::new(blob))
    } else if start.starts_with(ZSTD_MAGIC) {
        Box::new(zstd::Decoder::with_buffer(blob)?)
    } else {
        Box::new(blob)
    })
}

fn launch_from_config(config: Config, root: &Root) -> Result<Launch, Problem> {
    let given = |text: Option<String>| text.filter(|text| !text.is_empty());
    let (uid, gid) = given(config.user).map_or(Ok((0, 0)), |user| resolve_user_ids(&user, root))?;
    Ok(Launch {
        command: config.entrypoint.into_iter().chain(config.cmd).flatten().collect(),
        environment: config.env.unwrap_or_default(),
        directory: given(config.working_dir),
        uid,
        gid,
        stop_signal: given(config.stop_signal).as_deref().map(parse_signal).transpose()?,
        ..Launch::default()
    })
}

/// Resolves `user` or `user:group` to a uid and a gid. Names are looked up in the image.
fn resolve_user_ids(text: &str, root: &Root) -> Result<(u32, u32), Problem> {
    let look_up = |file: &str, name: &str, column: usize| -> Option<u32> {
        let (table, _) = root.read_text(file).ok()??;
        let mut rows = table.lines().map(|line| line.split(':').collect::<Vec<_>>());
        rows.find(|row| row.first() == Some(&name) || row.get(2) == Some(&name))?.get(column)?.parse().ok()
    };
    let (user, group) = text.split_once(':').map_or((text, None), |(user, group)| (user, Some(group)));
    let uid = user.parse().ok().or_else(|| look_up("etc/passwd", user, 2));
    let gid = match group {
        Some(group) => group.parse().ok().or_else(|| look_up("etc/group", group, 2)),
        None => look_up("etc/passwd", user, 3).or(Some(0)),
    };
    uid.zip(gid).ok_or_else(|| invalid(format!("the image runs as {}, but has no such user", quoted(text))))
}
