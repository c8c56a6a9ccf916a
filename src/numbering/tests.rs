//! Numbers as systems in several countries dial them.

use super::*;

const EMERGENCY: [&str; 12] =
    ["112", "110", "911", "9911", "999", "000", "0112", "+112", "+49112", "0049112", "+1911", "sos"];

fn plan(home: &str, always: &[&str]) -> Plan {
    Plan::new(Country::read(home), &Vec::from_iter(always.iter().filter_map(|own| Country::read(own))))
}

fn is_stopped(prefixes: &[Prefix], dialled: &str) -> bool {
    let fits = |own: &&Prefix| {
        dialled.strip_prefix(&own.text).and_then(|rest| rest.get(..own.digits)).is_some_and(is_digits)
    };
    prefixes.iter().find(fits).is_some_and(|own| own.is_toll)
}

#[test]
fn the_reading_and_the_prefixes_agree_and_spare_emergency_numbers() {
    let plans: [(Plan, &[(&str, &str)]); 5] = [
        (
            plan("DE", &["FR"]),
            &[
                ("0025290123401", "+252 SO"),
                ("%2B5352345678", "+53 CU"),
                ("+8816312345678", "+881"),
                ("0018765550123", "+1 JM"),
                ("09001234567", "+49 DE premium"),
                ("0305550199", ""),
                ("+49305550212", ""),
                ("004915112345678", ""),
                ("08001234567", ""),
                ("0033142685300", ""),
                ("5550199", ""),
                ("1234#00252901234", ""),
            ],
        ),
        (
            plan("US", &[]),
            &[
                ("18765550123", "+1 JM"),
                ("8765550123", "+1 JM"),
                ("01125290123401", "+252 SO"),
                ("19002345678", "+1 US premium"),
                ("8761234", ""),
                ("12125550123", ""),
                ("+14165550123", ""),
                ("8002345678", ""),
            ],
        ),
        (
            plan("GB", &[]),
            &[("0037120123456", "+371 LV"), ("09012345678", "+44 GB premium"), ("07400123456", "")],
        ),
        (plan("AU", &[]), &[("001125290123401", "+252 SO"), ("001161212345678", ""), ("0212345678", "")]),
        (plan("IT", &[]), &[("0025290123401", "+252 SO"), ("0212345678", ""), ("3123456789", "")]),
    ];
    for (plan, numbers) in plans {
        let prefixes = plan.prefixes();
        for (dialled, toll) in numbers.iter().copied().chain(EMERGENCY.map(|own| (own, ""))) {
            assert_eq!(
                plan.read(dialled).map(|own| own.toll.to_string()).unwrap_or_default(),
                toll,
                "{dialled}"
            );
            assert_eq!(is_stopped(&prefixes, dialled), !toll.is_empty(), "{dialled}");
        }
    }
}

#[test]
fn a_number_without_its_plus_is_read_if_it_is_assigned() {
    let read = |dialled| plan("DE", &[]).read(dialled).map(|own| own.toll.code);
    assert_eq!(["5352345678", "49305550100", "2529999999999"].map(read), [Some(53), None, None]);
    assert_eq!(plan("", &[]).read("01125290123401").map(|own| own.rest), Some(8));
}

#[test]
fn only_a_whole_own_number_tells_the_home() {
    let homes = ["+49305550100", "442079460111", "4162345678", "0305550100", "101"].map(home_of);
    assert_eq!(homes, ["DE", "GB", "US", "", ""].map(Country::read));
}
