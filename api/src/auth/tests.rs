//! One-time passwords and tokens, without HTTP.

use std::sync::Arc;

use futures_util::future::join_all;

use super::one_time::{MAX_PENDING_PASSWORDS, OneTimePasswords, VALID_FOR};
use super::*;
use crate::tests::random;

#[tokio::test]
async fn a_one_time_password_works_for_one_of_many_attempts() {
    let random = random();
    let passwords = OneTimePasswords::new(&random).unwrap();
    for _ in 0..3 {
        let password = passwords.issue(&random, Instant::now()).unwrap();
        let spent =
            join_all((0..8).map(|_| passwords.consume(password.clone(), Instant::now()))).await;
        // On a slow machine the last attempts fail because the host is busy.
        assert_eq!(
            spent
                .iter()
                .filter(|spent| matches!(spent, Ok(true)))
                .count(),
            1
        );
    }
}

#[tokio::test]
async fn no_password_works_unless_one_is_pending() {
    let passwords = OneTimePasswords::new(&random()).unwrap();
    assert!(
        !passwords
            .consume(String::new(), Instant::now())
            .await
            .unwrap()
    );
}

#[tokio::test]
async fn a_password_has_a_hundred_and_twenty_five_bits_in_five_groups() {
    let random = random();
    let passwords = OneTimePasswords::new(&random).unwrap();
    let one = passwords.issue(&random, Instant::now()).unwrap();
    let two = passwords.issue(&random, Instant::now()).unwrap();
    assert_ne!(one, two);
    assert_eq!(one.split('-').map(str::len).collect::<Vec<_>>(), [5; 5]);
    assert!(passwords.consume(two, Instant::now()).await.unwrap());
}

#[test]
fn a_local_token_can_be_read_from_its_file_and_is_not_printed() {
    let (generated, text) = LocalToken::generate(&random()).unwrap();
    let read = LocalToken::from_text(&format!("{text}\n")).unwrap();
    assert_eq!(read, generated);
    assert!(read.matches(&text));
    assert!(!read.matches(&text[1..]));
    assert_eq!(format!("{read:?}"), "LocalToken(…)");
    assert_eq!(LocalToken::from_text("short"), Err(NotALocalToken));
    assert_eq!(LocalToken::from_text(&"!".repeat(43)), Err(NotALocalToken));
}

#[test]
fn without_random_bytes_there_is_no_password() {
    let broken: Random = Arc::new(|_| Err(NoRandomness));
    assert!(OneTimePasswords::new(&broken).is_err());
    assert_eq!(LocalToken::generate(&broken), Err(NoRandomness));
}

#[tokio::test]
async fn a_password_ends_after_fifteen_minutes_or_eight_newer_ones() {
    let random = random();
    let start = Instant::now();
    let passwords = OneTimePasswords::new(&random).unwrap();
    let issued: Vec<_> = (0..=MAX_PENDING_PASSWORDS)
        .map(|_| passwords.issue(&random, start).unwrap())
        .collect();
    let last_second = start + VALID_FOR - Duration::from_secs(1);
    assert!(!passwords.consume(issued[0].clone(), start).await.unwrap());
    assert!(
        passwords
            .consume(issued[1].clone(), last_second)
            .await
            .unwrap()
    );
    assert!(
        !passwords
            .consume(issued[2].clone(), start + Duration::from_secs(900))
            .await
            .unwrap()
    );
}
