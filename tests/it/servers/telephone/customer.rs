//! The customer of the telephone system: phones that register, a call, and rows that must stay.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use traffic::namespaces::DemoNamespace::Office;
use traffic::phones::office::{self, OfficeOptions};
use traffic::stop::Stop;

use super::call::Call;
use super::database::{self, Database};
use super::{PBX, timeout_factor, wait};

/// The first account makes the long calls, and the second makes the short ones.
const ACCOUNTS: [u32; 3] = [100, 101, 102];
/// The number of new rows and new call records that shows that the guest works.
const MIN_NEW_ROWS: usize = 3;

type Rows = BTreeSet<String>;

/// The rows that a copy must have, and those that it cannot have.
pub(super) struct ExpectedRows {
    before: Rows,
    after: Rows,
}

/// The workload. Its threads run in the namespace of the thread that creates it, until it is
/// dropped.
pub(super) struct CustomerWorkload {
    /// The successful registrations of each phone.
    registrations: [Arc<AtomicU64>; 3],
    phones: [Stop; 3],
    writer: Stop,
    /// The rows that the database has acknowledged to the writer.
    acknowledged: mpsc::Receiver<String>,
    /// The rows and call records that the database must have.
    required_rows: Rows,
    call: Option<Call>,
}

impl CustomerWorkload {
    /// Starts the workload, and returns when the guest has booted and serves a call.
    pub(super) fn start() -> Self {
        let registrations = <[Arc<AtomicU64>; 3]>::default();
        let phones = <[Stop; 3]>::default();
        for ((account, count), stop) in ACCOUNTS
            .into_iter()
            .zip(registrations.clone())
            .zip(phones.clone())
        {
            thread::spawn(move || {
                office::run(&phone(account), &stop, |stats| {
                    count.store(stats.sum.successes, Ordering::SeqCst)
                })
            });
        }
        let writer = Stop::new();
        let (acknowledge, acknowledged) = mpsc::channel();
        let stop = writer.clone();
        thread::spawn(move || database::write_rows(&stop, &acknowledge));
        let mut customer = Self {
            registrations,
            phones,
            writer,
            acknowledged,
            required_rows: Rows::new(),
            call: None,
        };
        customer.assert_served_again();
        customer
    }

    /// Checks that the same call goes on, that the guest writes, and that no row is missing.
    pub(super) fn assert_undisturbed(&mut self) {
        self.call.as_ref().unwrap().wait_for_echo();
        let rows = self.next_rows();
        self.required_rows.extend(rows);
        let mut database = Database::connect_when_ready();
        let records = database.call_records().len();
        wait("Asterisk writes call records", || {
            records + MIN_NEW_ROWS <= database.call_records().len()
        });
        self.assert_has_all_rows(&mut database);
    }

    /// Checks that the call loses no packet, and that the database refuses no row.
    pub(super) fn assert_nothing_lost_during(&mut self, work: impl FnOnce()) {
        let mut rows = self.next_rows();
        let first = rows
            .iter()
            .map(|row| row.parse::<u32>().unwrap())
            .max()
            .unwrap();
        self.call.as_ref().unwrap().assert_no_loss_during(work);
        rows.extend(self.next_rows());
        let last = rows
            .iter()
            .map(|row| row.parse::<u32>().unwrap())
            .max()
            .unwrap();
        let failed =
            Vec::from_iter((first..last).filter(|number| !rows.contains(&number.to_string())));
        println!("{} of {} writes have failed", failed.len(), last - first);
        assert!(failed.is_empty(), "failed: {failed:?}");
        self.required_rows.extend(rows);
        self.assert_undisturbed();
    }

    /// Runs `copy`, which copies the server, and returns the rows that the copy must hold.
    pub(super) fn rows_around_copy(&mut self, copy: impl FnOnce()) -> ExpectedRows {
        self.assert_has_all_rows(&mut Database::connect_when_ready());
        let before = self.required_rows.clone();
        copy();
        // The first of these rows may have been on its way while the snapshot was taken.
        self.assert_undisturbed();
        let after = self.next_rows();
        self.required_rows.extend(after.clone());
        ExpectedRows { before, after }
    }

    /// Runs `moving`, which moves the server. Rows that are acknowledged meanwhile must survive,
    /// too.
    pub(super) fn assert_no_row_lost_in(&mut self, moving: impl FnOnce()) {
        self.assert_has_all_rows(&mut Database::connect_when_ready());
        moving();
        self.assert_served_again();
    }

    /// Continues the workload after the server has started from a copy.
    pub(super) fn continue_from(&mut self, point: ExpectedRows) {
        // The former server has ended, but its last answer may not have been read yet.
        self.next_rows();
        self.required_rows = point.before;
        self.assert_served_again();
        assert!(
            self.required_rows.is_disjoint(&point.after),
            "the server has rows from after its point"
        );
    }

    /// Checks after a start that the phones register, and that a call is echoed and recorded.
    /// Another call stays open.
    fn assert_served_again(&mut self) {
        self.call = None;
        let counts = || {
            for phone in &self.phones {
                phone.ask_for_report();
            }
            self.registrations
                .each_ref()
                .map(|count| count.load(Ordering::SeqCst))
        };
        // A count lags until it is asked for, so the first rise may be from before the start.
        for _ in 0..2 {
            let before = counts();
            wait("each phone registers", || {
                counts().iter().zip(before).all(|(now, then)| then < *now)
            });
        }
        let mut database = Database::connect_when_ready();
        let mut echoes = || {
            database
                .rows("SELECT id FROM cdr WHERE dst = '600' AND channel LIKE 'PJSIP/101-%'")
                .len()
        };
        let before = echoes();
        let call = Call::to_the_echo(ACCOUNTS[1]);
        call.wait_for_echo();
        call.hang_up();
        wait("the call has its record", || before < echoes());
        self.call = Some(Call::to_the_echo(ACCOUNTS[0]));
        self.assert_undisturbed();
    }

    /// The rows that were acknowledged since the last call, of which some are acknowledged just
    /// now.
    fn next_rows(&self) -> Rows {
        let mut rows: Rows = self.acknowledged.try_iter().collect();
        let wanted = rows.len() + MIN_NEW_ROWS;
        wait("the database takes rows", || {
            rows.extend(self.acknowledged.try_iter());
            wanted <= rows.len()
        });
        rows
    }

    /// Checks that the tables are intact and have all required rows. Their other rows are required
    /// from now on.
    fn assert_has_all_rows(&mut self, database: &mut Database) {
        self.required_rows.extend(self.acknowledged.try_iter());
        let checked = database.rows("CHECK TABLE cdr, ledger EXTENDED");
        assert_eq!(
            checked,
            ["pbx.cdr check status OK", "pbx.ledger check status OK"]
        );
        let stored: Rows = database
            .intact_rows()
            .into_iter()
            .chain(database.call_records())
            .collect();
        let lost: Vec<&String> = self.required_rows.difference(&stored).collect();
        assert!(
            lost.is_empty(),
            "{} of {} rows are lost: {lost:?}",
            lost.len(),
            self.required_rows.len()
        );
        self.required_rows = stored;
    }
}

impl Drop for CustomerWorkload {
    fn drop(&mut self) {
        for stop in self.phones.iter().chain([&self.writer]) {
            stop.end();
        }
    }
}

fn phone(account: u32) -> OfficeOptions {
    OfficeOptions {
        address: Office.ipv4().unwrap().into(),
        first_port: 0,
        phones: 1,
        first_account: account,
        domain: PBX.to_string(),
        registrar: SocketAddr::new(PBX, 5060),
        interval: Duration::from_secs(timeout_factor().into()),
        keep_alive: None,
        spread: Duration::ZERO,
    }
}
