//! One file of a repository is removed, truncated or changed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use traffic::namespaces::DemoNamespace::Host1;
use traffic::prng::Prng;

use super::Lab;
use crate::support::{output_of, wait_for};

fn number_from_env(variable: &str, usual: u64) -> u64 {
    std::env::var(variable).map_or(usual, |text| text.parse().unwrap())
}

/// The files in a folder of the repository, sorted by size, since their names do not depend on the
/// seed.
fn files_in(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::from_iter(
        output_of(Command::new("find").arg(folder).args(["-type", "f"]))
            .lines()
            .map(PathBuf::from),
    );
    files.sort_by_key(|file| file.metadata().unwrap().len());
    files
}

impl Lab {
    /// Runs a command that needs exclusive use of the repository, and returns whether it has
    /// succeeded.
    pub(in crate::servers) fn run_when_repository_is_free(&self, line: &str) -> bool {
        let mut result = (0, String::new());
        wait_for(3, "the repository is free", || {
            result = self.attempt(Host1, line);
            !result.1.contains("tasks at work")
        });
        println!("{line}: {}", result.1.trim());
        result.0 == 0
    }

    fn has_failing_repository(&self) -> bool {
        self.items("/alerts")
            .iter()
            .any(|alert| alert["kind"] == "repository-failing")
    }
}

/// The suite `repositories` sets the number of rounds. Every nine rounds cover all kinds of damage.
#[test]
fn damage_is_told_or_healed_and_the_next_backup_restores() {
    let Some(lab) = Lab::start("damage_is_told_or_healed_and_the_next_backup_restores") else {
        return;
    };
    let repository = lab.cluster.data(Host1).with_file_name("repository");
    lab.run("server add pbx1 --host host1 --template busybox --grace 1");
    lab.shell_at(Host1, "pbx1", "head -c 2000000 /dev/urandom >/greeting");
    let password = lab.add_repository(&format!("{} --keep-last 1", repository.display()));
    lab.run("backup job run nightly");
    assert!(lab.run_when_repository_is_free("backup dataset check cloud"));
    let mut prng = Prng::new(number_from_env("PALISADE_SEED", 1));
    for round in 0..number_from_env("PALISADE_DAMAGE_ROUNDS", 1) as usize {
        let file_choice = prng.next_u64() as usize;
        let offset = prng.next_u64() as usize;
        let folder = ["data", "index", "snapshots"][round % 3];
        let damage = ["change", "cut", "remove"][round / 3 % 3];
        let files = files_in(&repository.join(folder));
        let file = &files[file_choice % files.len()];
        let mut bytes = fs::read(file).unwrap();
        let offset = offset % bytes.len();
        println!(
            "round {round}: {damage} a file of {} bytes in {folder}, at {offset}",
            bytes.len()
        );
        bytes[offset] ^= 1;
        match damage {
            "change" => fs::write(file, &bytes).unwrap(),
            "cut" => fs::write(file, &bytes[..offset]).unwrap(),
            _ => fs::remove_file(file).unwrap(),
        }

        // This reads in one go what the daily checks read piece by piece.
        if !lab.run_when_repository_is_free("backup dataset check cloud") {
            wait_for(1, "the damage is an alert", || lab.has_failing_repository());
        }
        let sums = "cat /greeting /voicemail /bin/busybox | md5sum";
        let written = lab.shell_at(
            Host1,
            "pbx1",
            &format!("head -c 300000 /dev/urandom >/voicemail; {sums}"),
        );
        lab.run("backup job run nightly");
        lab.run("backup restore pbx1 --as again --isolated");
        assert_eq!(lab.shell_at(Host1, "again", sums), written);
        lab.run("server remove again --yes");
        wait_for(3, "the repository has healed", || {
            !lab.has_failing_repository()
        });
        lab.wait_until_tasks_end();
        let mut restic = Command::new("restic");
        restic
            .args(["check", "--read-data", "--no-lock", "--no-cache", "--repo"])
            .arg(&repository);
        output_of(restic.env("RESTIC_PASSWORD", &password));
    }
}
