//! Calls Ceph's programs for one pool, with a configuration and a keyring in the pool's folder.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use data_encoding::{BASE64, HEXLOWER};
use engine_protocol::{Password, check_ceph_pool};
use log_format::event::{CephPool, Problem, ProblemCode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::context::CallContext;
use crate::problem::{IoContext, failed, invalid, missing};
use crate::{files, program, records};

pub(super) const SETTINGS_FILE: &str = "ceph.json";
const CONFIG_FILE: &str = "ceph.conf";
const KEYRING_FILE: &str = "keyring";
/// The first byte of a key of the type aes256k.
const NEW_KEY_TYPE: u8 = 2;
/// How long Ceph refuses a fenced client: ten years. Ceph's default of an hour would let a host
/// that was frozen for longer write again.
pub(super) const FENCE_SECONDS: &str = "315360000";
/// The timeout of a call. With its defaults, Ceph needs about 25 s to recover from a dead disk.
const TIMEOUT: Duration = Duration::from_secs(40);
/// The timeout of an image's removal, which visits each object that the image could have.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(3_600);

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Ceph {
    #[serde(skip)]
    pub(super) folder: PathBuf,
    pub(super) access: CephPool,
    pub(super) fsid: String,
    /// Distinguishes this host's claims from those of others.
    pub(super) host: String,
}

/// A client that holds an image's exclusive lock.
#[derive(Deserialize)]
pub(super) struct Lock {
    pub(super) id: String,
    pub(super) locker: String,
    pub(super) address: String,
}

impl Ceph {
    /// Writes the pool's files into a folder, and tests that the key can write to the pool.
    pub(super) fn set_up(
        folder: &Path,
        access: &CephPool,
        key: &Password,
    ) -> Result<Self, Problem> {
        check_ceph_pool(access, key).map_err(|(_, reason)| invalid(reason))?;
        let host = HEXLOWER.encode(&files::random_bytes()?);
        let mut ceph = Self {
            folder: folder.to_owned(),
            access: access.clone(),
            fsid: String::new(),
            host,
        };
        ceph.save(key)?;
        // Elsewhere Ceph's own log is silenced, since it would bury the programs' errors.
        let written = ceph.rados(&[
            "setomapval",
            "palisade-probe-0",
            "written",
            "1",
            "--err-to-stderr=true",
        ]);
        let fsid = written.and_then(|_| ceph.call("ceph", &["fsid"]));
        ceph.fsid = fsid
            .map_err(|problem| ceph.explain_failure(key, "", problem))?
            .trim()
            .to_owned();
        Ok(ceph)
    }

    /// Says why a first use of the pool, or of this part of it, has failed.
    pub(super) fn explain_failure(&self, key: &Password, part: &str, problem: Problem) -> Problem {
        let CephPool {
            monitors,
            pool,
            user,
        } = &self.access;
        let key_type = BASE64
            .decode(key.0.as_bytes())
            .ok()
            .and_then(|bytes| bytes.first().copied());
        let advice = match key_type {
            Some(NEW_KEY_TYPE) => {
                "its key has the type aes256k, which clients before 19.2.6 and kernels before 7.0 do not know; \
                 give it a key of the type aes"
            }
            _ => "check name, key and network",
        };
        invalid(format!(
            "client.{user} cannot use {part}the pool {pool} at {monitors}; {advice}: {problem}"
        ))
    }

    pub(super) fn save(&self, key: &Password) -> Result<(), Problem> {
        let CephPool { monitors, user, .. } = &self.access;
        let keyring = self.folder.join(KEYRING_FILE);
        let config = format!(
            "[global]\nmon_host = {monitors}\nkeyring = \"{}\"\nlog_to_file = false\nlog_to_stderr = false\n\
             err_to_stderr = false\nadmin_socket =\nrbd_cache = false\nrbd_concurrent_management_ops = 64\n\
             rbd_blocklist_expire_seconds = {FENCE_SECONDS}\n",
            keyring.display()
        );
        files::make_folder(&self.folder)?;
        records::write_bytes(
            &keyring,
            format!("[client.{user}]\nkey = {}\n", key.0).as_bytes(),
        )?;
        records::write_bytes(&self.folder.join(CONFIG_FILE), config.as_bytes())?;
        records::write(&self.folder.join(SETTINGS_FILE), self)
    }

    pub(super) fn open(folder: &Path) -> Result<Self, Problem> {
        let path = folder.join(SETTINGS_FILE);
        let saved = records::read(&path)?
            .ok_or_else(|| missing(format!("{} is not there", path.display())))?;
        Ok(Self {
            folder: folder.to_owned(),
            ..saved
        })
    }

    pub(super) fn location(&self) -> String {
        format!("{}/{}", self.fsid, self.access.pool)
    }

    pub(super) fn call(&self, program: &str, arguments: &[&str]) -> Result<String, Problem> {
        self.call_within(TIMEOUT, program, arguments)
    }

    /// Fails with `Missing` if Ceph lacks the object, and with `TargetUnreachable` after the limit.
    pub(super) fn call_within(
        &self,
        limit: Duration,
        name: &str,
        arguments: &[&str],
    ) -> Result<String, Problem> {
        let mut command = program::command(name);
        let context = CallContext::default();
        let began = Instant::now();
        command
            .env_remove("CEPH_ARGS")
            .args(arguments)
            .args(["--id", &self.access.user]);
        command.arg("--conf").arg(self.folder.join(CONFIG_FILE));
        if name != "ceph" && !arguments.contains(&"unmap") {
            command.args(["--pool", &self.access.pool]);
        }
        let watch = || {
            if limit < began.elapsed() {
                context.cancel();
            }
        };
        program::run_watched(&mut command, &context, watch).map_err(|problem| {
            if context.check_cancelled().is_err() {
                let detail = format!(
                    "Ceph does not answer within {} s; see `ceph health`",
                    limit.as_secs()
                );
                Problem::new(ProblemCode::TargetUnreachable, detail)
            } else if problem.detail.contains("(2) No such file")
                && !problem.detail.contains("opening pool")
            {
                missing(problem)
            } else {
                problem
            }
        })
    }

    pub(super) fn rados(&self, arguments: &[&str]) -> Result<String, Problem> {
        self.call("rados", arguments)
    }

    pub(super) fn call_json<T: DeserializeOwned>(
        &self,
        program: &str,
        arguments: &[&str],
    ) -> Result<T, Problem> {
        serde_json::from_str(&self.call(program, &[arguments, &["--format", "json"]].concat())?)
            .failed_to("read what Ceph says")
    }

    /// The size of an image, if it exists.
    pub(super) fn size(&self, image: &str) -> Result<Option<u64>, Problem> {
        let size = |info: Value| {
            info.get("size")
                .and_then(Value::as_u64)
                .ok_or_else(|| failed("Ceph names no size"))
        };
        none_if_missing(self.call_json("rbd", &["info", image]))?
            .map(size)
            .transpose()
    }

    /// Makes an image with the features that every kernel has.
    pub(super) fn create(&self, image: &str, bytes: u64) -> Result<(), Problem> {
        let size = format!("--size={bytes}B");
        self.call(
            "rbd",
            &[
                "create",
                image,
                &size,
                "--image-feature=layering,exclusive-lock",
            ],
        )
        .map(drop)
    }

    /// Gives an image that no client has open at least this size.
    pub(super) fn grow(&self, image: &str, bytes: u64) -> Result<(), Problem> {
        if self.size(image)? < Some(bytes) {
            self.call(
                "rbd",
                &[
                    "resize",
                    image,
                    &format!("--size={bytes}B"),
                    "--no-progress",
                ],
            )?;
        }
        Ok(())
    }

    pub(super) fn remove(&self, image: &str) -> Result<(), Problem> {
        self.remove_with(image, &[])
    }

    pub(super) fn remove_with(&self, image: &str, options: &[&str]) -> Result<(), Problem> {
        let arguments = [&["rm", image, "--no-progress"], options].concat();
        none_if_missing(self.call_within(REMOVAL_TIMEOUT, "rbd", &arguments)).map(drop)
    }

    /// The addresses of the clients that have an image open for writing.
    pub(super) fn watchers(&self, image: &str) -> Result<BTreeSet<String>, Problem> {
        let status: Value =
            none_if_missing(self.call_json("rbd", &["status", image]))?.unwrap_or_default();
        let watchers = status
            .get("watchers")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        Ok(watchers
            .filter_map(|watcher| Some(watcher.get("address")?.as_str()?.to_owned()))
            .collect())
    }

    pub(super) fn locks(&self, image: &str) -> Result<Vec<Lock>, Problem> {
        none_if_missing(self.call_json("rbd", &["lock", "ls", image]))
            .map(Option::unwrap_or_default)
    }

    /// QEMU's options for an image. With `direct`, librbd keeps no write in a cache.
    pub(super) fn block_options(&self, image: &str, node: &str) -> Value {
        json!({
            "driver": "rbd", "node-name": node, "pool": self.access.pool, "image": image, "user": self.access.user,
            "conf": self.folder.join(CONFIG_FILE).to_string_lossy(), "discard": "unmap", "cache": {"direct": true},
        })
    }
}

pub(super) fn none_if_missing<T>(result: Result<T, Problem>) -> Result<Option<T>, Problem> {
    match result {
        Err(problem) if problem.code == ProblemCode::Missing => Ok(None),
        result => result.map(Some),
    }
}
