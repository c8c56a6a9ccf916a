//! Changes the cluster, or the paths of the host's data and keys, in a configuration's text.
//! Everything else stays as the administrator wrote it.

use std::ops::Range;
use std::path::Path;

use log_format::ids::ClusterId;
use serde::Deserialize;
use thiserror::Error;
use toml::Spanned;

/// The usual files of `cluster.ca`, `cluster.certificate`, `cluster.key` and `cluster.ca_key`.
pub const KEY_FILES: [&str; 4] = ["ca.pem", "host.pem", "host.key", "ca.key"];

#[derive(Deserialize)]
struct File {
    host: HostSection,
    cluster: ClusterSection,
}

#[derive(Deserialize)]
struct HostSection {
    data: Spanned<String>,
}

#[derive(Deserialize)]
struct ClusterSection {
    id: Spanned<String>,
    ca: Spanned<String>,
    certificate: Spanned<String>,
    key: Spanned<String>,
    ca_key: Option<Spanned<String>>,
}

/// Adds the engine service's folder to the configuration, which otherwise derives it from the data
/// directory. `None` if the section `vps` is written in a form to which no key can be added.
pub fn with_engines(text: &str, folder: &Path) -> Option<String> {
    let line = format!("engines = {}\n", quoted(folder.to_str()?));
    let is_header = |text_line: &str| {
        text_line
            .split('#')
            .next()
            .is_some_and(|text_line| text_line.replace([' ', '\t'], "").trim() == "[vps]")
    };
    let lines = text.split_inclusive('\n');
    let in_section = lines.map(|text_line| {
        if is_header(text_line) {
            format!("{}\n{line}", text_line.trim_end())
        } else {
            text_line.to_owned()
        }
    });
    let forms = [
        in_section.collect(),
        format!("{text}\n[vps]\n{line}"),
        format!("vps.{line}{text}"),
    ];
    forms
        .into_iter()
        .find(|form: &String| form != text && toml::from_str::<toml::Table>(form).is_ok())
}

/// Why a configuration cannot be rewritten.
#[derive(Debug, Error)]
pub enum RewriteError {
    /// The text is not a valid configuration.
    #[error("read the configuration's places")]
    Syntax(#[from] toml::de::Error),
    /// A path has no final component that could be renamed.
    #[error("{key} = {path:?} names no file or folder that could get another name: write it out")]
    Path { key: &'static str, path: String },
}

/// Rewrites the configuration for another cluster. `mark` is appended to the names of the data
/// directory, of both certificates and of both keys.
pub fn for_another_cluster(
    text: &str,
    cluster: ClusterId,
    mark: &str,
) -> Result<String, RewriteError> {
    let File {
        host,
        cluster: section,
    } = toml::from_str(text)?;
    let ClusterSection {
        id,
        ca,
        certificate,
        key,
        ca_key,
    } = section;
    let mut changes = vec![(id.span(), quoted(&cluster.to_string()))];
    for (name, path) in [
        ("host.data", Some(&host.data)),
        ("cluster.ca", Some(&ca)),
        ("cluster.certificate", Some(&certificate)),
        ("cluster.key", Some(&key)),
        ("cluster.ca_key", ca_key.as_ref()),
    ] {
        let Some(path) = path else { continue };
        changes.push((
            path.span(),
            quoted(&append_mark(name, path.get_ref(), mark)?),
        ));
    }
    if ca_key.is_none() {
        let end = key.span().end;
        changes.push((
            end..end,
            format!("\nca_key = {}", quoted(&format!("ca-{mark}.key"))),
        ));
    }
    Ok(apply_changes(text, changes))
}

/// Rewrites the configuration to use another data directory, and the [`KEY_FILES`] in the folder
/// `keys`.
pub fn with_paths(text: &str, data: &Path, keys: &Path) -> Result<String, RewriteError> {
    let File { host, cluster } = toml::from_str(text)?;
    let path = |path: &Path| {
        let path_error = || RewriteError::Path {
            key: "host.data",
            path: path.display().to_string(),
        };
        path.to_str().map(quoted).ok_or_else(path_error)
    };
    let [ca, certificate, key, ca_key] = KEY_FILES.map(|name| path(&keys.join(name)));
    let end = cluster.key.span().end;
    let changes = vec![
        (host.data.span(), path(data)?),
        (cluster.ca.span(), ca?),
        (cluster.certificate.span(), certificate?),
        (cluster.key.span(), key?),
        match cluster.ca_key {
            Some(ca_key_value) => (ca_key_value.span(), ca_key?),
            None => (end..end, format!("\nca_key = {}", ca_key?)),
        },
    ];
    Ok(apply_changes(text, changes))
}

/// Applies the changes from back to front, so that the remaining ranges stay valid.
fn apply_changes(text: &str, mut changes: Vec<(Range<usize>, String)>) -> String {
    changes.sort_by_key(|(range, _)| std::cmp::Reverse((range.start, range.end)));
    let mut text = text.to_owned();
    for (range, new) in changes {
        text.replace_range(range, &new);
    }
    text
}

fn quoted(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}

/// `ca.pem` becomes `ca-<mark>.pem`, `data` becomes `data-<mark>`.
fn append_mark(key: &'static str, path: &str, mark: &str) -> Result<String, RewriteError> {
    let path_error = || RewriteError::Path {
        key,
        path: path.to_owned(),
    };
    let before = Path::new(path);
    let stem = before
        .file_stem()
        .and_then(|stem| stem.to_str())
        .ok_or_else(path_error)?;
    let extension = before.extension().and_then(|extension| extension.to_str());
    let name = extension.map_or_else(
        || format!("{stem}-{mark}"),
        |extension| format!("{stem}-{mark}.{extension}"),
    );
    before
        .with_file_name(name)
        .to_str()
        .map(str::to_owned)
        .ok_or_else(path_error)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# Ours.\n[host]\nid = 1 # the first\ndata = \"data\"\n\n[cluster]\nid = \"0101\"\nca = \"/etc/p/ca.pem\"\n\
                        certificate = 'host.pem'\nkey = \"host.key\" # secret\nhosts = []\n";

    #[test]
    fn only_the_cluster_and_the_hosts_own_files_are_named_anew() {
        let text = for_another_cluster(TEXT, ClusterId::new([0xab; 16]), "abababab").unwrap();
        let expected = "# Ours.\n[host]\nid = 1 # the first\ndata = \"data-abababab\"\n\n[cluster]\nid = \"abababababababababababababababab\"\n\
                        ca = \"/etc/p/ca-abababab.pem\"\ncertificate = \"host-abababab.pem\"\nkey = \"host-abababab.key\"\n\
                        ca_key = \"ca-abababab.key\" # secret\nhosts = []\n";
        assert_eq!(text, expected);
        let again = for_another_cluster(&text, ClusterId::new([0xcd; 16]), "cdcdcdcd").unwrap();
        assert!(
            again.contains("ca_key = \"ca-abababab-cdcdcdcd.key\" # secret"),
            "{again}"
        );
    }

    #[test]
    fn a_path_without_a_name_is_refused_by_its_key() {
        let text = TEXT.replace("\"data\"", "\"..\"");
        let error = for_another_cluster(&text, ClusterId::new([1; 16]), "01").unwrap_err();
        assert!(
            error.to_string().starts_with("host.data = \"..\""),
            "{error}"
        );
    }

    #[test]
    fn the_folder_of_the_engine_service_is_named_in_any_form_of_its_section() {
        for rest in ["", "[vps] # servers\r\nlease_seconds = 9\n", "[ vps ]"] {
            let text = with_engines(&format!("{TEXT}\n{rest}"), Path::new("/srv/a \"b\"")).unwrap();
            let table: toml::Table = toml::from_str(&text).unwrap();
            assert_eq!(
                table["vps"]["engines"].as_str(),
                Some("/srv/a \"b\""),
                "{text}"
            );
        }
        assert!(
            with_engines(&format!("vps.lease_seconds = 9\n{TEXT}"), Path::new("/srv")).is_some()
        );
        assert_eq!(
            with_engines(&format!("vps = {{}}\n{TEXT}"), Path::new("/srv")),
            None
        );
    }
}
