//! Random certificates under random histories: each is reissued when it is due or its name changes, and at no other time.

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
    due: i64,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_certificate_changes_only_when_it_must_and_its_key_never(
        slots in prop::collection::vec((sample::select(&ISSUERS), sample::select(&[3_i64, 90, 365])), SLOTS),
        mut on in any::<[bool; SLOTS]>(),
        steps in prop::collection::vec(step(), 1..8),
    ) {
        let mut release = FakeRelease::new(&template(&slots, &Vec::from_iter(0..SLOTS)));
        let mut hosts = vec!["a".to_owned(); SLOTS];
        let mut issued: BTreeMap<usize, Issued> = BTreeMap::new();
        for step in [Step::Wait(0)].into_iter().chain(steps) {
            match step {
                Step::Wait(days) => release.now += days * DAY,
                Step::Toggle(index) => on[index] ^= true,
                Step::Rename(index) => hosts[index].push('a'),
                Step::Reorder(order) => release.publish("b.yaml", &template(&slots, &order)),
            }
            release.deploy(&json!({"on": on, "hosts": hosts}));
            for index in (0..SLOTS).filter(|index| on[*index]) {
                let [cert, key] = ["crt", "key"].map(|key| release.get(&format!("s{index}"), key));
                if let Some(before) = issued.get(&index) {
                    prop_assert_eq!(&before.key, &key);
                    let must = before.host != hosts[index] || before.due <= release.now;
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
                issued.insert(index, Issued { host: hosts[index].clone(), cert, key, due });
            }
        }
    }
}
