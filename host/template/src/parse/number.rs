//! Number literals, with the rules of `newNumber` in Go's `text/template/parse`.

use super::ast::Number;
use crate::gofmt;

pub(super) fn parse(pos: usize, text: &str) -> Result<Number, String> {
    let number = |int, float, is_float| Number { pos, text: text.into(), int, float, is_float, imaginary: None };
    let illegal = || format!("illegal number syntax: {}", gofmt::quote(text));
    if text.starts_with('\'') {
        let c = gofmt::unquote_char(text).ok_or_else(|| format!("malformed character constant: {text}"))?;
        return Ok(number(Some(c.into()), c.into(), false));
    }
    if let Some(parts) = text.strip_suffix('i') {
        let (real, imaginary) = complex(parts).ok_or_else(illegal)?;
        let int = exact_int(real).filter(|_| imaginary == 0.0);
        return Ok(Number { imaginary: Some(imaginary), ..number(int, real, true) });
    }
    let looks_float = text.contains(['.', 'e', 'E', 'p', 'P']);
    if let Some(int) = gofmt::parse_int(text) {
        // Go takes the `e` of a signed hexadecimal integer for an exponent.
        return Ok(number(Some(int), int as f64, looks_float && text.starts_with(['+', '-'])));
    }
    if let Some(unsigned) = gofmt::parse_uint(text) {
        return Ok(number(None, unsigned as f64, false));
    }
    let float = gofmt::parse_float(text).ok_or_else(illegal)?;
    if !looks_float {
        return Err(format!("integer overflow: {}", gofmt::quote(text)));
    }
    Ok(number(exact_int(float), float, true))
}

fn exact_int(float: f64) -> Option<i64> {
    (float.fract() == 0.0).then(|| i64::try_from(float as i128).ok()).flatten()
}

/// The real and imaginary part of `2` or `1+2`.
fn complex(text: &str) -> Option<(f64, f64)> {
    if let Some(imaginary) = gofmt::parse_float(text) {
        return Some((0.0, imaginary));
    }
    text.match_indices(['+', '-'])
        .find_map(|(at, _)| gofmt::parse_float(&text[..at]).zip(gofmt::parse_float(&text[at..])))
}
