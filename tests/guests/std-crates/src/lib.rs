//! A hook that takes time, randomness and output from the standard library and ordinary crates, not from the SDK.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use barbless_sdk::prelude::*;

barbless_sdk::component!();

#[hook(before_helm)]
fn ordinary(ctx: &mut Context) -> Result<()> {
    if ctx.settings().get::<String>("/failIn")?.is_some() {
        panic!("as requested");
    }
    let begun = Instant::now();
    std::thread::sleep(Duration::from_millis(2));
    let hash = bcrypt::hash("password", 4).expect("the cost is valid");
    let report = json!({
        "rand": rand::random::<u64>(),
        "uuid": uuid::Uuid::new_v4().to_string(),
        "verified": bcrypt::verify("password", &hash).ok(),
        "bcrypt": hash,
        "chrono": chrono::Utc::now().timestamp_millis(),
        "systemTime": SystemTime::now().duration_since(UNIX_EPOCH).ok().map(|it| it.as_millis()),
        "elapsed": begun.elapsed().as_micros(),
    });
    println!("{report}");
    eprintln!("to standard error");
    Ok(())
}
