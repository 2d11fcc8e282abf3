use super::*;

fn names(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|it| (*it).to_owned()).collect()
}

/// One pass of a replica; gives what it serves afterwards.
fn pass(kept: &mut Vec<Generation>, names: &BTreeSet<String>, now: Time, publishes: bool) -> Generation {
    kept.drain(..to_drop(kept, now));
    kept.extend(to_issue(kept, names, now));
    for generation in kept.iter_mut().filter(|_| publishes) {
        generation.published.get_or_insert(now);
    }
    kept[to_serve(kept, names, now).unwrap()].clone()
}

#[test]
fn clients_and_replicas_that_lag_agree_throughout_a_year() {
    let (names, mut kept, mut now) = (names(&["a"]), Vec::new(), Time(0));
    let mut served = pass(&mut kept, &names, now, true);
    let mut switches = 0;
    while now < Time(0).after(Duration::from_secs(365 * 24 * 3600)) {
        now = now.after(OVERLAP / 2);
        let (old_bundle, old_served) = (kept.clone(), served);
        served = pass(&mut kept, &names, now, true);
        assert!(old_bundle.contains(&served) && kept.contains(&old_served), "{now:?}");
        assert!(now < served.expires && kept.len() <= 2);
        switches += usize::from(served != old_served);
    }
    assert_eq!((switches, kept.len()), (6, 1));
}

#[test]
fn what_could_not_be_published_is_served_only_when_nothing_else_is_valid() {
    let (names, mut kept) = (names(&["a"]), Vec::new());
    let first = pass(&mut kept, &names, Time(0), true);
    assert_eq!(pass(&mut kept, &names, Time(0).after(LIFETIME - RENEW_BEFORE), false), first);
    assert_eq!(pass(&mut kept, &names, Time(first.expires.0 - 1), false), first);
    assert_ne!(pass(&mut kept, &names, first.expires, false), first);
    assert_eq!(kept.len(), 1);
}

#[test]
fn replicas_with_different_names_settle_on_one_certificate() {
    let mut kept = Vec::new();
    for (moment, name) in (0..).zip(["a", "b", "a", "b"]) {
        assert!(pass(&mut kept, &names(&[name]), Time(moment), true).names.contains(name));
    }
    assert_eq!(kept.iter().map(|it| it.names.len()).collect::<Vec<_>>(), [1, 2]);
}
