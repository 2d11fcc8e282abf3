use super::*;

/// Leases of count 3 by holder: `m` is this process, `-` is released, and any other letter is another process.
fn leases(holders: &str, renewal: u64) -> BTreeMap<u32, ShardLease> {
    let lease = |holder| {
        let held = Found::Held { renewal: renewal.to_string(), duration: Timing::default().lease };
        let (found, process) = match holder {
            '-' => (Found::Released, String::new()),
            'm' => (Found::Mine, "m".to_owned()),
            other => (held, other.to_string()),
        };
        ShardLease { found, process, count: 3, is_requested: false }
    };
    (0..).zip(holders.chars().map(lease)).collect()
}

fn step(balancer: &mut Balancer, leader: Option<u32>, leases: &BTreeMap<u32, ShardLease>, second: u64) -> Moves {
    let held = leases.iter().filter(|(_, it)| it.found == Found::Mine).map(|(index, _)| *index).collect();
    balancer.step(leader, leases, &held, (Timing::default(), Duration::from_secs(second)))
}

#[test]
fn namespaces_are_spread_evenly_and_always_alike() {
    assert_eq!(["default", "shop", "team-1"].map(|it| Shard::of(it, 64).index), [40, 17, 23]);
    for count in [2, 3, 4, 16] {
        let mut sizes = vec![0; count as usize];
        (0..2000).for_each(|number| sizes[Shard::of(&format!("team-{number}"), count).index as usize] += 1);
        assert!(sizes.iter().all(|size| size * count * 10 < 2000 * 12), "{sizes:?}");
    }
    assert!(Shard::ALL.contains("any"));
    assert_eq!(["barbless-shard-7", "barbless-shard-07", "barbless"].map(Shard::index_of), [Some(7), None, None]);
}

#[test]
fn an_idle_replica_takes_one_free_shard_and_the_rest_only_if_nobody_else_does() {
    let mut balancer = Balancer::default();
    assert_eq!(step(&mut balancer, None, &BTreeMap::new(), 0), Moves::default());
    assert_eq!(step(&mut balancer, Some(3), &BTreeMap::new(), 1).take, [0]);
    assert!(step(&mut balancer, Some(3), &leases("m", 2), 2).take.is_empty());
    assert_eq!(step(&mut balancer, None, &leases("ma", 3), 3).take, [2]);
}

#[test]
fn the_shards_of_a_dead_replica_are_taken_when_they_expire() {
    let mut balancer = Balancer::default();
    let taken = [0, 11, 12].map(|second| step(&mut balancer, Some(3), &leases("maa", 0), second).take);
    assert_eq!(taken, [vec![], vec![], vec![1, 2]]);
}

#[test]
fn a_shard_is_requested_only_from_a_replica_with_two_more() {
    for (holders, expected) in [("aab", Some(1)), ("aaa", Some(2)), ("aam", None), ("abc", None), ("aa-", None)] {
        assert_eq!(step(&mut Balancer::default(), Some(3), &leases(holders, 0), 0).request, expected, "{holders}");
    }
}

#[test]
fn nothing_starts_while_a_lease_of_another_count_is_held() {
    for count in [1, 2, 4] {
        let mut balancer = Balancer::default();
        let moves = [0, 12].map(|second| step(&mut balancer, Some(count), &leases("--a", 0), second));
        assert!(!moves[0].may_start && moves[0].clear.is_empty() && !moves[0].take.contains(&2));
        assert!(!moves[1].may_start && moves[1].clear.contains(&2) != moves[1].take.contains(&2));
        assert!(step(&mut balancer, Some(count), &leases("---", 0), 13).may_start);
    }
}
