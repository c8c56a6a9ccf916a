//! Numbers as systems in several countries dial them, and numbers drawn from all regions' patterns.

use phonenumber::Mode;

use super::pattern::Pattern;
use super::*;

const HOME_ONLY: ClosedDestinations<'_> = ClosedDestinations {
    is_home_only: true,
    stop: None,
};

fn plan(home: &str, always: &[&str]) -> Plan {
    let always = Vec::from_iter(always.iter().filter_map(|code| Country::read(code)));
    Plan::new(
        Country::read(home),
        &always,
        TrunkFormat {
            is_confirmed: true,
            ..TrunkFormat::default()
        },
    )
}

fn plan_with_trunk_prefix(home: &str, prefix: &str, is_e164: bool) -> Plan {
    let format = TrunkFormat {
        prefixes: vec![prefix.to_owned()],
        is_e164,
        is_confirmed: true,
    };
    Plan::new(Country::read(home), &[], format)
}

/// The destination of a costly number, an empty text for a domestic one, or `?` for an unreadable
/// one.
fn toll_text(plan: &Plan, dialled: &str) -> String {
    match plan.classify(dialled) {
        Classification::AtHome => String::new(),
        Classification::Costly(costly) => costly.toll.to_string(),
        Classification::Unreadable => "?".to_owned(),
    }
}

/// Whether the packet filter would block this number with these prefixes.
fn is_refused(plan: &Plan, prefixes: &[Prefix], dialled: &str) -> bool {
    let fits = |prefix: &&Prefix| {
        let rest = dialled.strip_prefix(&prefix.text);
        rest.and_then(|rest| rest.get(..prefix.digits))
            .is_some_and(spelling::is_digits)
    };
    let is_toll = prefixes
        .iter()
        .find(fits)
        .is_some_and(|prefix| prefix.is_toll);
    is_toll
        && !plan
            .emergency_numbers()
            .any(|emergency| dialled.ends_with(emergency))
}

fn expect_agreement(plan: &Plan, closed: ClosedDestinations<'_>, numbers: &[(&str, &str)]) {
    let prefixes = plan.prefixes(closed);
    for (dialled, toll) in numbers {
        assert_eq!(toll_text(plan, dialled), *toll, "{dialled}");
        let is_closed = matches!(plan.classify(dialled), Classification::Costly(costly) if closed.is_closed(costly.toll));
        assert_eq!(is_refused(plan, &prefixes, dialled), is_closed, "{dialled}");
    }
}

#[test]
fn the_reading_and_the_prefixes_agree() {
    let german = [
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
        ("sos", ""),
    ];
    expect_agreement(&plan("DE", &["FR"]), HOME_ONLY, &german);
    let american = [
        ("18765550123", "+1 JM"),
        ("8765550123", "+1 JM"),
        ("01125290123401", "+252 SO"),
        ("19002345678", "+1 US premium"),
        ("8761234", ""),
        ("12125550123", ""),
        ("+14165550123", ""),
        ("8002345678", ""),
    ];
    expect_agreement(&plan("US", &[]), HOME_ONLY, &american);
    let british = [
        ("0037120123456", "+371 LV"),
        ("09012345678", "+44 GB premium"),
        ("07400123456", ""),
    ];
    expect_agreement(&plan("GB", &[]), HOME_ONLY, &british);
    let australian = [
        ("001125290123401", "+252 SO"),
        ("001161212345678", ""),
        ("0212345678", ""),
    ];
    expect_agreement(&plan("AU", &[]), HOME_ONLY, &australian);
    let prefixed = [
        ("00234549405550101", ""),
        ("002345252612345678", "+252 SO"),
        ("002345112", ""),
    ];
    expect_agreement(
        &plan_with_trunk_prefix("DE", "002345", true),
        HOME_ONLY,
        &prefixed,
    );
    let escaped = [("77%230025290123401", "+252 SO"), ("77#0305550199", "")];
    expect_agreement(
        &plan_with_trunk_prefix("DE", "77#", false),
        HOME_ONLY,
        &escaped,
    );
}

#[test]
fn a_burst_closes_new_destinations_and_later_only_its_own() {
    let toll = |code, country| Toll {
        code,
        country: Country::read(country),
        is_premium: false,
    };
    let leads = vec!["*67".to_owned()];
    let wide = TollStop {
        burst: vec![toll(252, "SO")],
        spared: Some(vec![toll(90, "TR")]),
        leads,
        ..TollStop::default()
    };
    let narrow = TollStop {
        spared: None,
        ..wide.clone()
    };
    let numbers = [
        ("00252612345678", "+252 SO"),
        ("*6700252612345678", "+252 SO"),
        ("005352345678", "+53 CU"),
        ("00905325550101", "+90 TR"),
        ("0033142685300", "+33 FR"),
        ("0012125550123", "+1 US"),
        ("0018765550123", "+1 JM"),
        ("09001234567", "+49 DE premium"),
        ("0305550199", ""),
    ];
    for (stop, is_cuba_closed) in [(&wide, true), (&narrow, false)] {
        let closed = ClosedDestinations {
            is_home_only: false,
            stop: Some(stop),
        };
        expect_agreement(&plan("DE", &[]), closed, &numbers);
        let verdicts = [
            toll(252, "SO"),
            toll(53, "CU"),
            toll(90, "TR"),
            toll(33, "FR"),
        ]
        .map(|toll| closed.is_closed(toll));
        assert_eq!(verdicts, [true, is_cuba_closed, false, false]);
    }
}

#[test]
fn a_foreign_number_is_found_behind_what_a_thief_puts_before_it() {
    for (home, dialled, toll) in [
        ("US", "*67011252901234501", "+252 SO"),
        ("US", "9011252901234501", "+252 SO"),
        ("US", "1010288011252901234501", "+252 SO"),
        ("US", "12345678*252901234501", "+252 SO"),
        ("US", "*6719002345678", "+1 US premium"),
        ("US", "5352345678", "+53 CU"),
        ("US", "012345252901234501", "?"),
        ("DE", "+252-90-1234501", "+252 SO"),
        ("DE", "0101300252901234501", "+252 SO"),
        ("DE", "%2331%230025290123401%23", "+252 SO"),
        ("DE", "000252901234501", "+252 SO"),
        ("DE", "00235631234624", "+235 TD"),
        ("DE", "002526123456204940555001", "+252 SO"),
        ("GB", "14100252901234501", "+252 SO"),
        ("RU", "8821612345678", "+882"),
    ] {
        assert_eq!(
            toll_text(&plan(home, &[]), dialled),
            toll,
            "{dialled} in {home}"
        );
    }
}

#[test]
fn a_domestic_number_behind_an_unknown_prefix_is_unreadable_and_names_that_prefix() {
    for (home, prefix, number) in [
        ("DE", "002345", "4940555001"),
        ("DE", "002345", "0405550101"),
        ("DE", "01013", "0405550101"),
        ("US", "12345678*", "12125550100"),
        ("US", "0119990", "2125550100"),
        ("US", "*67", "2125550100"),
        ("GB", "99901", "+442079460100"),
    ] {
        let (reading, written) = plan(home, &[]).classify_with_form(&format!("{prefix}{number}"));
        let found = written.map(|written| written.prefix);
        assert_eq!(
            (reading, found.as_deref()),
            (Classification::Unreadable, Some(prefix)),
            "{prefix} {number}"
        );
    }
}

#[test]
fn without_a_home_only_a_clear_foreign_number_is_read() {
    let readings = [
        "0025290123401",
        "011252901234501",
        "01174960101",
        "6645550101",
    ]
    .map(|dialled| toll_text(&plan("", &[]), dialled));
    assert_eq!(readings, ["+252 SO", "+252 SO", "?", "?"]);
}

#[test]
fn only_a_plus_tells_the_home() {
    for (own_number, dialled, home) in [
        ("+49305550100", "0025290123401", "DE"),
        ("4722334455", "+4723456789", "NO"),
        ("4722334455", "23456789", ""),
        ("442079460111", "+252612345678", ""),
        ("2125550100", "+905325550101", ""),
        ("0305550100", "+49405550101", ""),
        ("101", "+49405550101", ""),
    ] {
        assert_eq!(
            home_of(own_number, dialled),
            Country::read(home),
            "{own_number}"
        );
    }
    assert!(may_be_at_home("2125550100", Country::read("TR").unwrap()));
    assert!(!may_be_at_home("0305550100", Country::read("SO").unwrap()));
}

/// A linear congruential generator.
struct Prng(u64);

impl Prng {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }

    fn digits(&mut self, count: usize) -> String {
        (0..count).map(|_| self.below(10).to_string()).collect()
    }

    fn random_number_matching(&mut self, pattern: &Pattern) -> String {
        let mut number = String::new();
        loop {
            let first = self.below(10);
            let mut longer = (first..first + 10).map(|digit| format!("{number}{}", digit % 10));
            match longer.find(|longer| pattern.can_begin(longer)) {
                Some(longer) if !pattern.matches(&number) || self.below(2) == 0 => number = longer,
                Some(_) | None => return number,
            }
        }
    }
}

fn countries() -> impl Iterator<Item = &'static Region> {
    Region::codes()
        .flat_map(Region::with_code)
        .filter(|region| region.country.is_some())
}

fn random_exit_code(region: &Region, prng: &mut Prng) -> String {
    prng.random_number_matching(region.exits())
}

#[test]
fn no_valid_domestic_number_of_any_region_is_costly_or_refused() {
    const DRAWS: usize = 6;
    let mut prng = Prng(118);
    let mut wrong = Vec::new();
    let mut count = 0;
    for region in countries() {
        let plan = plan(region.data.id(), &[]);
        let prefixes = plan.prefixes(HOME_ONLY);
        let code = region.code();
        for kind in region.ordinary_kinds() {
            let pattern = Pattern::any_of([kind.national_number().as_str()]);
            for national in [0; DRAWS].map(|_| prng.random_number_matching(&pattern)) {
                let starts = [
                    String::new(),
                    region.data.national_prefix().unwrap_or_default().to_owned(),
                    format!("{code}"),
                    format!("+{code}"),
                    format!("00{code}"),
                    format!("{}{code}", random_exit_code(region, &mut prng)),
                ];
                for dialled in starts.map(|start| start + &national) {
                    count += 1;
                    if plan.classify(&dialled) != Classification::AtHome
                        || is_refused(&plan, &prefixes, &dialled)
                    {
                        wrong.push(format!(
                            "{} {dialled} {}",
                            region.data.id(),
                            toll_text(&plan, &dialled)
                        ));
                    }
                }
            }
        }
    }
    assert!(count > 30_000, "only {count} numbers");
    assert_eq!(wrong, [""; 0]);
}

/// The library's own formatting knows the forms that are more than a prefix, such as Argentina's.
#[test]
fn a_mobile_number_as_the_library_prints_it_for_its_country_is_at_home() {
    let mut count = 0;
    for region in countries().filter(|region| region.data.national_prefix_for_parsing().is_some()) {
        let example = region
            .data
            .descriptors()
            .mobile()
            .and_then(|kind| kind.example())
            .unwrap_or_default();
        let Ok(number) = phonenumber::parse(None, format!("+{}{example}", region.code())) else {
            continue;
        };
        let printed = number.format().mode(Mode::National).to_string();
        assert_eq!(
            toll_text(&plan(region.data.id(), &[]), &printed),
            "",
            "{printed} in {}",
            region.data.id()
        );
        count += 1;
    }
    assert!(count > 20);
}

/// A host ends a call that `may_be_emergency` only at a carrier that takes numbers as it reads
/// them.
#[test]
fn no_emergency_number_of_any_region_is_stopped_behind_any_prefix() {
    let mut prng = Prng(112);
    let mut count = 0;
    for region in countries() {
        let plan = plan(region.data.id(), &[]);
        let prefixes = plan.prefixes(HOME_ONLY);
        for emergency in region::emergency_numbers_of(region.data.id()).chain(["112", "911"]) {
            let starts = [
                "",
                "+",
                "00",
                "*67",
                "9",
                &random_exit_code(region, &mut prng),
                &format!("+{}", region.code()),
            ];
            for start in starts {
                let length = prng.below(13);
                let dialled = format!("{start}{}{emergency}", prng.digits(length));
                let is_ended = matches!(plan.classify(&dialled), Classification::Costly(costly) if !costly.may_be_emergency);
                assert!(
                    !is_ended && !is_refused(&plan, &prefixes, &dialled),
                    "{dialled} in {}",
                    region.data.id()
                );
                count += 1;
            }
        }
    }
    assert!(count > 7_000, "only {count} numbers");
}
