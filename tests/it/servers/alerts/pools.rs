//! Pools that fill, turn read-only or go, and the servers in them.

use std::process::Command;

use traffic::namespaces::Place::Host1;

use super::Site;
use crate::support::output_of;

#[test]
fn a_pool_that_fills_turns_read_only_or_goes_is_told_of() {
    let Some(site) = Site::with_pools("a_pool_that_fills_turns_read_only_or_goes", "512M") else { return };
    site.run("vps create pbx1 --grace 1");
    let (service, mount) = site.lab.mount(Host1);
    let in_service = |line: &str| {
        let enter = ["--target", &service.to_string(), "--mount", "sh", "-c", line];
        output_of(Command::new("nsenter").args(enter))
    };

    let full = [("pool-nearly-full", "")];
    site.fill_pool(Host1);
    assert!(site.tells_of(&full)["text"].as_str().unwrap().contains("pbx1"));
    site.empty_pool(Host1);
    site.ends(&full);

    site.run("vps stop pbx1");
    in_service(&format!("mount -o remount,ro {mount}"));
    site.tells_of(&[("pool-read-only", "")]);
    in_service(&format!("mount -o remount,rw {mount}"));
    site.ends(&[("pool-read-only", "")]);

    in_service(&format!("mount -t tmpfs none {mount}"));
    site.tells_of(&[("pool-gone", "")]);
    in_service(&format!("umount {mount}"));
    site.ends(&[("pool-gone", "")]);
}
