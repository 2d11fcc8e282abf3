//! Hexadecimal floats: <https://go.dev/ref/spec#Floating-point_literals>.

/// Parses what follows `0x`, such as `1.8p3`, rounding to the nearest even value. Overflow gives infinity.
pub(super) fn parse(text: &str) -> Option<f64> {
    let (digits, exponent) = text.split_once(['p', 'P'])?;
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let mut exponent = i64::from(exponent.parse::<i32>().ok()?) - 4 * fraction.len() as i64;
    let mut mantissa = 0_u64;
    for digit in whole.chars().chain(fraction.chars()) {
        let digit = u64::from(digit.to_digit(16)?);
        if mantissa >> 60 == 0 {
            mantissa = mantissa << 4 | digit;
        } else {
            // Further digits only break a tie.
            mantissa |= u64::from(digit != 0);
            exponent += 4;
        }
    }
    let shift = mantissa.leading_zeros();
    // The value is 1.fraction * 2^power.
    let power = exponent + 63 - i64::from(shift);
    if mantissa == 0 || power < -1075 {
        return Some(0.0);
    }
    if power > 1023 {
        return Some(f64::INFINITY);
    }
    // 53 of the 64 bits are kept, or fewer for a subnormal number.
    let dropped = 11 + (-1022 - power).max(0);
    let mantissa = u128::from(mantissa << shift);
    let rounded = (mantissa + (1 << (dropped - 1)) - 1 + (mantissa >> dropped & 1)) >> dropped;
    // The leading bit, and a carry from rounding, add to the exponent field.
    Some(f64::from_bits((((power + 1022).max(0) as u64) << 52) + rounded as u64))
}
