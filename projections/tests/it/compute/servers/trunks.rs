//! Data that has run elsewhere starts with its trunks off, unless its original is known to be off.

use crate::compute::*;

/// The trunks of an import after `pbx` was purged. `original` is the id in its manifest.
fn trunks_of_import(original: impl Fn(&Cluster) -> Option<ServerId>, with_trunks: bool) -> Trunks {
    let mut cluster = Cluster::new();
    let spec = cluster.server("pbx").profile.clone();
    cluster.complete(ComputeCommand::Purge(cluster.pbx));
    let new = IncomingServer {
        spec,
        name: None,
        customer: None,
        nic: Some(NicRequest::default()),
        is_on: true,
    };
    let import = NewImport {
        new,
        host: None,
        pool: None,
        original: original(&cluster),
        with_trunks,
    };
    cluster.complete(ComputeCommand::Remote(RemoteCommand::ImportCopy(Box::new(
        import,
    ))));
    cluster.server("pbx").profile.trunks()
}

#[test]
fn the_export_of_an_unknown_server_has_its_trunks_only_on_request() {
    let stranger = |_: &Cluster| Some(ServerId::new([9; 16]));
    assert_eq!(trunks_of_import(stranger, false), Trunks::Off);
    assert_eq!(trunks_of_import(stranger, true), Trunks::On);
}

#[test]
fn the_export_of_a_purged_server_and_a_machine_that_moves_in_keep_their_trunks() {
    assert_eq!(
        trunks_of_import(|cluster| Some(cluster.pbx), false),
        Trunks::On
    );
    assert_eq!(trunks_of_import(|_| None, false), Trunks::On);
}

#[test]
fn a_server_from_an_image_file_loses_its_trunks_if_that_is_an_export() {
    for (output, expected) in [
        (Output::UnpackedExport(1 << 20), Trunks::Off),
        (Output::Done, Trunks::On),
    ] {
        let mut cluster = Cluster::new();
        let image = Source::Image("/srv/pbx.tar.zst".to_owned());
        cluster.grant(create(NewServer {
            password: Some(sealed()),
            ..NewServer::named("twin", image)
        }));
        cluster.report_step_result(Ok(output));
        assert_eq!(cluster.server("twin").profile.trunks(), expected);
    }
}
