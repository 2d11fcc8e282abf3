//! Random certificates under random histories: each is reissued when it is due or its name or CA changes, and at no
//! other time.

use proptest::{prelude::*, sample};

use super::*;

const SLOTS: usize = 3;
const CA: &str = r#"{{ $ca := genCA "ca" 9000 }}"#;
const ISSUERS: [&str; 3] = [
    "genSelfSignedCert HOST nil nil DAYS",
    r#"genSelfSignedCertWithKey HOST nil nil DAYS (genPrivateKey "ed25519")"#,
    "genSignedCert HOST nil (list HOST) DAYS $ca",
];

#[derive(Clone, Debug)]
enum Step {
    Wait(i64),
    Toggle(usize),
    Rename(usize),
    Reorder(Vec<usize>),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        (0..120_i64).prop_map(Step::Wait),
        (0..SLOTS).prop_map(Step::Toggle),
        (0..SLOTS).prop_map(Step::Rename),
        Just(Vec::from_iter(0..SLOTS)).prop_shuffle().prop_map(Step::Reorder),
    ]
}

fn template(slots: &[(&str, i64)], order: &[usize]) -> String {
    let secrets = order.iter().map(|&index| {
        let (issuer, days) = slots[index];
        let call = issuer.replace("HOST", &format!("(index .Values.hosts {index})")).replace("DAYS", &days.to_string());
        let object = secret(&format!("s{index}"), "crt: {{ $it.Cert | quote }}\nkey: {{ $it.Key | quote }}");
        format!("{{{{ if index .Values.on {index} }}}}{{{{ $it := {call} }}}}{object}{{{{ end }}}}")
    });
    CA.to_owned() + &String::from_iter(secrets)
}

/// What a slot was last rendered with.
struct Issued {
    host: String,
    cert: String,
    key: String,
    ca: Option<String>,
    due: i64,
}

/// The CA of the last render. No object has it, so it belongs to the certificates that it signed.
fn ca(release: &FakeRelease) -> String {
    let entry = release.state.values.entries.iter().find(|it| it.function.starts_with("genCA") && !it.dormant);
    entry.unwrap().value.parts()[0].to_owned()
}

fn play(slots: &[(&str, i64)], mut on: [bool; SLOTS], steps: Vec<Step>) -> Result<(), TestCaseError> {
    let mut release = FakeRelease::new(&template(slots, &Vec::from_iter(0..SLOTS)));
    let mut hosts = vec!["a".to_owned(); SLOTS];
    let mut issued: BTreeMap<usize, Issued> = BTreeMap::new();
    let is_signed = |index: usize| slots[index].0.ends_with("$ca");
    let mut ca_in_use = None;
    for step in [Step::Wait(0)].into_iter().chain(steps) {
        match step {
            Step::Wait(days) => release.now += days * DAY,
            Step::Toggle(index) => on[index] ^= true,
            Step::Rename(index) => hosts[index].push('a'),
            Step::Reorder(order) => release.publish("b.yaml", &template(slots, &order)),
        }
        release.deploy(&json!({"on": on, "hosts": hosts}));
        let signs = (0..SLOTS).any(|index| on[index] && is_signed(index));
        let ca_before = std::mem::replace(&mut ca_in_use, signs.then(|| ca(&release)));
        prop_assert!(ca_before.is_none() || !signs || ca_before == ca_in_use, "a CA in use was replaced");
        for index in (0..SLOTS).filter(|index| on[*index]) {
            let [cert, key] = ["crt", "key"].map(|key| release.get(&format!("s{index}"), key));
            let ca = ca_in_use.clone().filter(|_| is_signed(index));
            if let Some(before) = issued.get(&index) {
                prop_assert_eq!(&before.key, &key);
                let must = before.host != hosts[index] || before.due <= release.now || before.ca != ca;
                prop_assert_eq!(before.cert != cert, must, "slot {}", index);
                if !must {
                    continue;
                }
            } else {
                prop_assert!(issued.values().all(|other| other.key != key));
            }
            let days = slots[index].1;
            prop_assert_eq!(inspect::validity_unix_ms(&cert), Some((release.now, release.now + days * DAY)));
            let due = release.now + (days - 30).max(days * 2 / 3) * DAY;
            issued.insert(index, Issued { host: hosts[index].clone(), cert, key, ca, due });
        }
    }
    Ok(())
}

#[test]
fn a_certificate_that_returns_is_signed_by_the_ca_of_the_others() {
    let steps = vec![Step::Toggle(1), Step::Toggle(2), Step::Toggle(1)];
    play(&[(ISSUERS[2], 3); SLOTS], [false, true, false], steps).unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_certificate_changes_only_when_it_must_and_its_key_never(
        slots in prop::collection::vec((sample::select(&ISSUERS), sample::select(&[3_i64, 90, 365])), SLOTS),
        on in any::<[bool; SLOTS]>(),
        steps in prop::collection::vec(step(), 1..8),
    ) {
        play(&slots, on, steps)?;
    }
}
