use super::*;

fn one_per_second() -> Bucket {
    Bucket::new(Resource::Runs, &LimitOverrides::parse("runsPerMinute", "60").unwrap())
}

#[test]
fn a_bucket_allows_two_minutes_at_once_and_then_its_rate() {
    let mut bucket = one_per_second();
    let mut now = Time(1000);
    let mut times = Vec::new();
    for _ in 0..122 {
        now = now.max(bucket.available_at());
        bucket.spend("a", 1, now);
        times.push(now.0);
    }
    assert_eq!(times[118..], [1000, 1000, 2000, 3000]);
}

#[test]
fn a_debt_is_repaid_and_its_main_spenders_are_forgotten_once_the_bucket_is_full() {
    let mut bucket = one_per_second();
    for (hook, amount) in [("ping", 100), ("pong", 99), ("modest", 1)] {
        bucket.spend(hook, amount, Time(0));
    }
    assert_eq!(bucket.available_at(), Time(81_000));
    assert_eq!(Vec::from_iter(bucket.main_spenders()), ["ping", "pong"]);
    bucket.spend("modest", 1, Time(200_000));
    assert_eq!(Vec::from_iter(bucket.main_spenders()), ["modest"]);
}
