//! Certificates: `genCA`, `genSelfSignedCert`, `genSignedCert` and their relatives.
//!
//! Keys come from the seed and signatures are deterministic, so the same input gives the same certificate
//! (docs/internals/decisions/0006).

mod der;
mod fermat;
mod generate;
pub(crate) mod inspect;
mod key;
mod prime;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use inspect::Certificate;
use key::PrivateKey;
use rand_chacha::rand_core::Rng as _;
use yasna::encode_der;

use crate::{
    exec::Fault,
    funcs::{Answer, Call, Entry, any, date::utc_stamp, int, s},
    object::Object,
    options::CertificateKeys,
    string::ByteString,
    value::Value,
};

/// Making a signature, in steps: about a millisecond.
const CERTIFICATE_STEPS: u64 = 5_000;

pub(in crate::funcs) const FUNCTIONS: &[Entry] = &[
    ("genPrivateKey", "s", |call, args| {
        let pem = match s(args, 0) {
            "" | "rsa" | "dsa" if call.run.uses_placeholders() => generate::ecdsa(call.run)?.to_pem()?,
            "" | "rsa" => generate::rsa(call.run, 4096)?.to_pem()?,
            "dsa" => generate::dsa_pem(call.run)?,
            "ecdsa" => generate::ecdsa(call.run)?.to_pem()?,
            "ed25519" => generate::ed25519(call.run)?.to_pem()?,
            kind => format!("Unknown type {kind}"),
        };
        call.text(pem)
    }),
    ("genCA", "si", |call, args| {
        let key = new_key(call)?;
        authority(call, args, &key)
    }),
    ("genCAWithKey", "sis", |call, args| {
        let key = PrivateKey::from_pem(call.run, s(args, 2))?;
        authority(call, args, &key)
    }),
    ("genSelfSignedCert", "slli", |call, args| {
        let key = new_key(call)?;
        self_signed(call, args, &key)
    }),
    ("genSelfSignedCertWithKey", "sllis", |call, args| {
        let key = PrivateKey::from_pem(call.run, s(args, 4))?;
        self_signed(call, args, &key)
    }),
    ("genSignedCert", "sllia", |call, args| {
        let key = new_key(call)?;
        signed(call, args, &key)
    }),
    ("genSignedCertWithKey", "sllias", |call, args| {
        let key = PrivateKey::from_pem(call.run, s(args, 5))?;
        signed(call, args, &key)
    }),
    ("buildCustomCert", "ss", |_, args| {
        let decode = |text: &str, what: &str| {
            let bytes = STANDARD
                .decode(text.replace(['\r', '\n'], ""))
                .map_err(|_| Fault::message(format!("unable to decode base64 {what}")))?;
            Ok::<_, Fault>(String::from_utf8_lossy(&bytes).into_owned())
        };
        let (cert, key) = (decode(s(args, 0), "certificate")?, decode(s(args, 1), "private key")?);
        der::from_pem(&cert, "CERTIFICATE").ok_or_else(|| Fault::message("unable to decode certificate"))?;
        if !key.contains("-----BEGIN") {
            return Err(Fault::message("unable to decode private key"));
        }
        Ok(Value::object(Object::Certificate { cert, key }))
    }),
];

fn new_key(call: &mut Call<'_, '_>) -> Result<PrivateKey, Fault> {
    if let Some(pem) = call.run.tracker.as_mut().and_then(|tracker| tracker.reused_key.take()) {
        return PrivateKey::from_pem(call.run, &pem);
    }
    match call.run.options.certificate_keys {
        _ if call.run.uses_placeholders() => generate::ecdsa(call.run),
        CertificateKeys::Rsa => generate::rsa(call.run, 2048),
        CertificateKeys::Ecdsa => generate::ecdsa(call.run),
    }
}

struct Request<'a> {
    name: &'a str,
    ips: Vec<Vec<u8>>,
    dns: Vec<ByteString>,
    days: i64,
    is_ca: bool,
}

fn authority(call: &mut Call<'_, '_>, args: &[Value], key: &PrivateKey) -> Answer {
    let request = Request { name: s(args, 0), ips: Vec::new(), dns: Vec::new(), days: int(args, 1), is_ca: true };
    let subject = der::name(request.name);
    issue(call, &request, key, &subject, None, key)
}

fn request<'a>(args: &'a [Value]) -> Result<Request<'a>, Fault> {
    let texts = |value: &Value, what: &str| match value {
        Value::List(list) => list
            .items
            .iter()
            .map(|item| match item {
                Value::Str(text) => Ok(text.clone()),
                other => Err(Fault::message(format!("error parsing {what}: {} is not a string", other.type_name()))),
            })
            .collect::<Result<Vec<_>, _>>(),
        _ => Ok(Vec::new()),
    };
    let ips = texts(any(args, 1), "ip")?
        .iter()
        .map(|ip| match ip.parse() {
            Ok(std::net::IpAddr::V4(ip)) => Ok(ip.octets().to_vec()),
            Ok(std::net::IpAddr::V6(ip)) => Ok(ip.octets().to_vec()),
            Err(_) => Err(Fault::message(format!("error parsing ip: {ip}"))),
        })
        .collect::<Result<_, _>>()?;
    let dns = texts(any(args, 2), "alternate dns name")?;
    Ok(Request { name: s(args, 0), ips, dns, days: int(args, 3), is_ca: false })
}

fn self_signed(call: &mut Call<'_, '_>, args: &[Value], key: &PrivateKey) -> Answer {
    let request = request(args)?;
    let subject = der::name(request.name);
    issue(call, &request, key, &subject, None, key)
}

fn signed(call: &mut Call<'_, '_>, args: &[Value], key: &PrivateKey) -> Answer {
    let request = request(args)?;
    let Value::Object(object) = any(args, 4) else { return Err(Fault::message("the signer is not a certificate")) };
    let Object::Certificate { cert, key: signer } = &**object else {
        return Err(Fault::message("the signer is not a certificate"));
    };
    let issuer = Certificate::from_pem(cert).ok_or_else(|| Fault::message("error parsing the signer's certificate"))?;
    let signer = PrivateKey::from_pem(call.run, signer)?;
    issue(call, &request, key, &issuer.subject, issuer.subject_key_id().as_deref(), &signer)
}

fn issue(
    call: &mut Call<'_, '_>,
    request: &Request<'_>,
    key: &PrivateKey,
    issuer: &[u8],
    issuer_key_id: Option<&[u8]>,
    signer: &PrivateKey,
) -> Answer {
    call.run.charge(CERTIFICATE_STEPS)?;
    let mut serial = [0_u8; 16];
    call.run.rng.fill_bytes(&mut serial);
    let start = call.run.now_unix_ms.div_euclid(1000);
    let end = start.saturating_add(request.days.clamp(-1_000_000, 1_000_000) * 86_400);
    let public_key = key.public_key()?;
    let key_id = |public_key: &[u8]| {
        use sha1::Digest as _;
        sha1::Sha1::digest(public_key).to_vec()
    };
    // digitalSignature and keyEncipherment; an authority also signs certificates.
    let usage = if request.is_ca { (2, [0xa4]) } else { (5, [0xa0]) };
    let mut extensions = vec![
        der::extension(der::KEY_USAGE, true, &der::bits(usage.0, &usage.1)),
        der::extension(
            der::EXTENDED_KEY_USAGE,
            false,
            &der::sequence(&[der::oid(der::SERVER_AUTH), der::oid(der::CLIENT_AUTH)]),
        ),
        der::extension(
            der::BASIC_CONSTRAINTS,
            true,
            &if request.is_ca { encode_der(&(true,)) } else { der::sequence(&[]) },
        ),
    ];
    if request.is_ca {
        extensions.push(der::extension(der::SUBJECT_KEY_ID, false, &encode_der(&key_id(&public_key))));
    }
    // Verifiers match this with the identifier in the CA certificate, which other tools compute differently.
    let signer_key_id = key_id(&signer.public_key()?);
    let authority = der::sequence(&[der::implicit(0, issuer_key_id.unwrap_or(&signer_key_id))]);
    extensions.push(der::extension(der::AUTHORITY_KEY_ID, false, &authority));
    if !request.ips.is_empty() || !request.dns.is_empty() {
        let mut names: Vec<Vec<u8>> = request.dns.iter().map(|dns| der::implicit(2, dns.as_bytes())).collect();
        names.extend(request.ips.iter().map(|ip| der::implicit(7, ip)));
        extensions.push(der::extension(der::SUBJECT_ALT_NAME, false, &der::sequence(&names)));
    }
    let algorithm = signer.signature_algorithm();
    let body = der::sequence(&[
        der::explicit(0, &der::integer(&[2])),
        der::integer(&serial),
        algorithm.clone(),
        issuer.to_vec(),
        der::sequence(&[der::time(&utc_stamp(start)), der::time(&utc_stamp(end))]),
        der::name(request.name),
        der::sequence(&[key.key_algorithm(), der::bits(0, &public_key)]),
        der::explicit(3, &der::sequence(&extensions)),
    ]);
    let signature = signer.sign(&body)?;
    let certificate = der::sequence(&[body, algorithm, der::bits(0, &signature)]);
    let cert = der::to_pem("CERTIFICATE", &certificate);
    call.run.string(cert.len() * 2)?;
    Ok(Value::object(Object::Certificate { cert, key: key.to_pem()? }))
}
