use jiff::ToSpan as _;
use jiff::civil::Time;
use jiff::tz::TimeZoneDatabase;
use proptest::prelude::*;

use super::*;

fn fields(spec: &str) -> Fields {
    parse::fields(&spec.split(' ').collect::<Vec<_>>(), Dialect::V2).unwrap()
}

fn calendar(spec: &str) -> Calendar {
    match parse(spec, Dialect::V2).unwrap() {
        Schedule::Calendar(calendar) => calendar,
        Schedule::Every { .. } => panic!("{spec} has no fields"),
    }
}

fn unix_ms(text: &str) -> i64 {
    text.parse::<Timestamp>().unwrap().as_millisecond()
}

#[test]
fn fields_are_sets() {
    let set = |numbers: &[u32]| numbers.iter().fold(0_u64, |set, number| set | 1 << number);
    assert_eq!(fields("5 * * * *").minute, set(&[5]));
    assert_eq!(fields("5-6 * * * *").minute, set(&[5, 6]));
    assert_eq!(fields("5-7/2 * * * *").minute, set(&[5, 7]));
    assert_eq!(fields("* * * * *").minute, (1 << 60) - 1);
    assert_eq!(fields("*/2 * * * *").minute, set(&(0..60).step_by(2).collect::<Vec<_>>()));
    assert_eq!(fields("1,5-7/2,3 * * * *").minute, set(&[1, 3, 5, 7]));
    assert_eq!(fields("1,,3, * * * *").minute, set(&[1, 3]), "as in robfig");
    assert_eq!(calendar("@midnight"), calendar("0 0 0 * * *"));
    assert_eq!(calendar("@weekly"), calendar("0 0 0 * * 0"));
    assert_eq!(calendar("@annually"), calendar("0 0 0 1 1 *"));
    assert_eq!(fields("* * ? JAN-mar Sun,MON"), fields("* * * 1-3 0-1"));
    assert!(fields("* * 1,*/10 * 1").star && !fields("* * 1 * 1").star);
}

#[test]
fn every_year_has_an_equivalent_that_the_cron_crate_knows() {
    let spec = "59 59 23 29,31 2,12 ?";
    let (calendar, fields) = (calendar(spec), fields(spec));
    for year in (1900..2400).chain([-9999, 0, 9999]) {
        let from = DateTime::new(year, 1, 1, 0, 0, 0, 0).unwrap();
        assert_eq!(calendar.first(from, year), Some(fields.next(from, year).unwrap()));
    }
}

/// A non-empty set of numbers: all, one or several.
fn set(min: u32, max: u32) -> impl Strategy<Value = u64> {
    let all = (min..=max).fold(0, |set, number| set | 1_u64 << number);
    let some = |count| {
        prop::collection::vec(min..=max, count).prop_map(|numbers| numbers.iter().fold(0, |set, n| set | 1_u64 << n))
    };
    prop_oneof![Just(all), Just(1_u64 << max), some(1..2), some(2..12)]
}

/// A number in a range, often at one of its ends.
fn edge(min: i8, max: i8) -> impl Strategy<Value = i8> {
    prop_oneof![Just(min), Just(max), min..=max]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    #[test]
    fn the_cron_crate_agrees_with_a_day_by_day_search(
        (second, minute, hour, day, month, weekday) in (set(0, 59), set(0, 59), set(0, 23), set(1, 31), set(1, 12), set(0, 6)),
        star in any::<bool>(),
        year in prop_oneof![1960_i16..2110, -9999_i16..=9999, Just(9999)],
        from in (edge(1, 12), edge(1, 31), edge(0, 23), edge(0, 59), edge(0, 59)),
        years in prop::sample::select(vec![-1_i16, 0, 5, 40]),
    ) {
        let fields = Fields { second, minute, hour, day, month, weekday, star };
        let days = Date::new(year, from.0, 1).unwrap().days_in_month();
        let from = DateTime::new(year, from.0, from.1.min(days), from.2, from.3, from.4, 0).unwrap();
        prop_assert_eq!(Calendar::new(&fields).unwrap().first(from, year + years), fields.next(from, year + years));
    }
}

proptest! {
    /// No moment is left out and none is made up: compared with trying every minute.
    #[test]
    fn next_is_the_first_of_all_minutes_that_match(
        minute in prop::sample::select(vec!["*", "0", "*/20", "30,45", "7-9"]),
        hour in prop::sample::select(vec!["*", "1", "2", "*/5", "0-3"]),
        day in prop::sample::select(vec!["*", "1", "*/2", "10-12"]),
        weekday in prop::sample::select(vec!["*", "Sun", "1-5", "*/2"]),
        zone in prop::sample::select(vec!["UTC", "America/New_York", "Australia/Lord_Howe"]),
        from in unix_ms("2012-10-28T00:00:00Z")..unix_ms("2012-11-20T00:00:00Z"),
    ) {
        let spec = format!("{minute} {hour} {day} * {weekday}");
        let fields = fields(&spec);
        let zone = TimeZoneDatabase::bundled().get(zone).unwrap();
        let slow = (from.div_euclid(60_000) + 1..).take(60 * 24 * 4).map(|minute| minute * 60_000).find(|moment| {
            let civil = zone.to_datetime(Timestamp::from_millisecond(*moment).unwrap());
            has(fields.minute, civil.minute()) && has(fields.hour, civil.hour()) && has(fields.month, civil.month())
                && fields.day_matches(civil.date())
        });
        let start = Timestamp::from_second(from / 1000 + 1).unwrap();
        let fast = calendar(&spec).first_in_zone(start, &zone, 40).unwrap().as_millisecond();
        match slow {
            Some(slow) => prop_assert_eq!(fast, slow),
            None => prop_assert!(fast > from + 4 * 24 * 3_600_000 - 60_000),
        }
    }
}

/// The oracle: a search that does not use the `cron` crate.
impl Fields {
    /// The first matching civil time, not before `from` and not after `last_year`.
    fn next(&self, from: DateTime, last_year: i16) -> Option<DateTime> {
        let mut date = from.date();
        let mut time = from.time();
        loop {
            if date.year() > last_year {
                return None;
            }
            if !has(self.month, date.month()) {
                date = date.first_of_month().checked_add(1.month()).ok()?;
                time = Time::midnight();
                continue;
            }
            if self.day_matches(date)
                && let Some(time) = self.time(time)
            {
                return Some(date.to_datetime(time));
            }
            date = date.tomorrow().ok()?;
            time = Time::midnight();
        }
    }

    fn day_matches(&self, date: Date) -> bool {
        let day = has(self.day, date.day());
        let weekday = has(self.weekday, date.weekday().to_sunday_zero_offset());
        if self.star { day && weekday } else { day || weekday }
    }

    /// The first matching time of a day, not before `from`.
    fn time(&self, from: Time) -> Option<Time> {
        let mut hour = first(self.hour, from.hour())?;
        let (mut minute, mut second) = if hour == from.hour() { (from.minute(), from.second()) } else { (0, 0) };
        loop {
            if let Some(found) = first(self.minute, minute) {
                let from = if found == minute { second } else { 0 };
                if let Some(second) = first(self.second, from) {
                    return Time::new(hour, found, second, 0).ok();
                }
                if let Some(found) = first(self.minute, found + 1) {
                    return Time::new(hour, found, first(self.second, 0)?, 0).ok();
                }
            }
            hour = first(self.hour, hour + 1)?;
            (minute, second) = (0, 0);
        }
    }
}

fn has(set: u64, number: i8) -> bool {
    u32::try_from(number).is_ok_and(|number| set.checked_shr(number).unwrap_or(0) & 1 == 1)
}

/// The smallest member that is not below a number.
fn first(set: u64, from: i8) -> Option<i8> {
    let from = u32::try_from(from).ok()?;
    let rest = set.checked_shr(from).filter(|rest| *rest != 0)?;
    i8::try_from(from + rest.trailing_zeros()).ok()
}
