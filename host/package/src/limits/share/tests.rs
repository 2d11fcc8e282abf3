use proptest::prelude::*;

use super::*;

fn name(text: &str) -> Arc<str> {
    text.into()
}

#[test]
fn namespaces_alternate_however_many_waiters_they_have() {
    let mut pool = FairPool::new(1, 1, Sharing::RoundRobin);
    let namespace = |holder| name(if holder < 100 { "many" } else { "one" });
    assert!(pool.try_resize(&namespace(0), 0, 1));
    (1..50).chain([100]).for_each(|holder| pool.enqueue(&namespace(holder), holder, 1));
    let (mut running, mut served) = (0, Vec::new());
    for _ in 0..6 {
        pool.release(&namespace(running), running);
        let next = pool.grant().unwrap();
        assert_eq!(pool.grant(), None);
        pool.enqueue(&namespace(running), running, 1);
        running = next;
        served.push(next);
    }
    assert_eq!(served, [100, 1, 100, 2, 100, 3]);
}

#[test]
fn greedy_namespaces_leave_room_for_a_small_one() {
    let mut pool = FairPool::new(1024, u64::MAX, Sharing::Headroom);
    let taken = [0, 1, 2, 3, 4]
        .map(|holder| (1..).take_while(|amount| pool.try_resize(&name(&holder.to_string()), holder, *amount)).count());
    assert_eq!(taken, [512, 256, 128, 64, 32]);
    assert!(pool.try_resize(&name("small"), 9, 16));
    assert!(pool.try_resize(&name("0"), 0, 511), "shrinking is always allowed");
}

#[test]
fn only_the_oldest_holder_of_a_namespace_passes_its_share() {
    let (mut pool, shop) = (FairPool::new(800, u64::MAX, Sharing::HeadroomWithProgress), name("shop"));
    assert!(pool.try_resize(&shop, 1, 200) && pool.try_resize(&shop, 2, 200));
    assert!(!pool.try_resize(&shop, 2, 201));
    assert!(pool.try_resize(&shop, 1, 500) && !pool.try_resize(&shop, 1, 501));
    pool.enqueue(&shop, 2, 4000);
    assert_eq!(pool.grant(), None);
    pool.release(&shop, 1);
    assert_eq!(pool.grant(), Some(2), "a granted limit above the pool can be used alone");
    assert!(!pool.try_resize(&name("other"), 3, 1));
}

#[test]
fn credit_runs_out_after_a_burst_and_returns_after_a_pause() {
    let (mut credit, ms) = (CpuCredit::default(), Duration::from_millis);
    for step in 0..1000 {
        credit.charge(ms(step * 100), ms(10));
        assert!(credit.is_left(ms(step * 100)), "a tenth of a CPU is sustainable");
    }
    credit.charge(ms(200_000), ms(99));
    assert!(credit.is_left(ms(200_000)));
    credit.charge(ms(200_000), ms(60_000));
    assert!(!credit.is_left(ms(201_000)) && credit.is_left(ms(201_001)));
}

#[test]
fn the_pools_leave_a_sixth_of_the_budget() {
    for text in ["6Gi", "7Gi", "12Gi", "100G"] {
        let (budget, compiler) = (text.parse::<MemoryBudget>().unwrap(), 2048 * MIB);
        let pools = budget.work_bytes()
            + budget.snapshot_bytes()
            + budget.small_compilers() * MemoryBudget::SMALL_COMPILER_BYTES
            + budget.large_compilers(compiler) * compiler;
        assert!(pools * 6 <= budget.0 * 5, "{text}");
    }
    assert!("6".parse::<MemoryBudget>().is_err());
}

proptest! {
    #[test]
    fn a_pool_is_never_exceeded_and_serves_every_waiter_in_the_end(
        sharing in prop::sample::select(vec![Sharing::RoundRobin, Sharing::Headroom, Sharing::HeadroomWithProgress]),
        steps in prop::collection::vec((0..12_u64, 0..=50_u64), 0..200),
    ) {
        let (mut pool, namespace) = (FairPool::new(100, 100, sharing), |holder: u64| name(&(holder % 3).to_string()));
        let mut waiting = std::collections::BTreeSet::new();
        for (holder, amount) in steps {
            if waiting.remove(&holder) || amount == 0 {
                pool.dequeue(&namespace(holder), holder);
                pool.release(&namespace(holder), holder);
            } else if !pool.try_resize(&namespace(holder), holder, amount) {
                pool.release(&namespace(holder), holder);
                pool.enqueue(&namespace(holder), holder, amount);
                waiting.insert(holder);
            }
            while let Some(granted) = pool.grant() {
                prop_assert!(waiting.remove(&granted));
            }
            prop_assert!(pool.used <= 100);
        }
        (0..12).for_each(|holder| pool.release(&namespace(holder), holder));
        while let Some(granted) = pool.grant() {
            waiting.remove(&granted);
            pool.release(&namespace(granted), granted);
        }
        prop_assert!(waiting.is_empty() && pool.used == 0 && pool.accounts.is_empty() && pool.order.is_empty());
    }
}
