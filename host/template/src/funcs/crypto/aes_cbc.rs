//! `encryptAES` and `decryptAES`: AES-256 in CBC mode, the key being the password cut or filled up to 32 bytes.

use aes::{
    Aes256,
    cipher::{Array, BlockModeDecrypt as _, BlockModeEncrypt as _, KeyIvInit as _},
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use rand_chacha::rand_core::Rng as _;

use crate::{
    exec::Fault,
    funcs::{Answer, Call, bytes},
    value::Value,
};

const BLOCK: usize = 16;

fn key(password: &[u8]) -> aes::cipher::Key<Aes256> {
    let mut key = [0_u8; 32];
    for (slot, byte) in key.iter_mut().zip(password.iter().copied()) {
        *slot = byte;
    }
    key.into()
}

pub(super) fn encrypt(call: &mut Call<'_, '_>, args: &[Value]) -> Answer {
    let text = bytes(args, 1);
    if text.is_empty() {
        return Ok(Value::str(""));
    }
    call.run.charge(text.len() as u64 / 16)?;
    call.run.string(text.len() * 2)?;
    let mut iv = [0_u8; BLOCK];
    call.run.rng.fill_bytes(&mut iv);
    let padding = BLOCK - text.len() % BLOCK;
    let mut out = [&iv[..], text, &[padding as u8; BLOCK][..padding]].concat();
    let (blocks, _) = Array::slice_as_chunks_mut(&mut out[BLOCK..]);
    cbc::Encryptor::<Aes256>::new(&key(bytes(args, 0)), &iv.into()).encrypt_blocks(blocks);
    call.text(STANDARD.encode(out))
}

pub(super) fn decrypt(call: &mut Call<'_, '_>, args: &[Value]) -> Answer {
    let text = bytes(args, 1);
    if text.is_empty() {
        return Ok(Value::str(""));
    }
    call.run.charge(text.len() as u64 / 16)?;
    call.run.string(text.len())?;
    let mut data = STANDARD.decode(text).map_err(|error| Fault::message(format!("illegal base64 data: {error}")))?;
    let (blocks, rest) = Array::slice_as_chunks_mut(&mut data);
    let Some((iv, blocks)) = blocks.split_first_mut().filter(|(_, more)| rest.is_empty() && !more.is_empty()) else {
        return Err(Fault::message("crypto/cipher: input not full blocks"));
    };
    cbc::Decryptor::<Aes256>::new(&key(bytes(args, 0)), iv).decrypt_blocks(blocks);
    // Like sprig, trust the last byte without checking the rest of the padding.
    let out = &data[BLOCK..];
    let padding = usize::from(out.last().copied().unwrap_or(0));
    let Some(length) = out.len().checked_sub(padding) else {
        return Err(Fault::message("invalid padding: wrong password or corrupt data"));
    };
    call.text(&out[..length])
}
