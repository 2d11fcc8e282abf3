//! Prints a [`Difference`].

use barbless_engine::difference::Difference;
use barbless_engine::report::printable;

use crate::output::{CYAN, GREEN, RED, RESET};

/// Lines of a difference, indented.
pub(crate) fn difference(text: &mut String, difference: &Difference, colour: bool) {
    for line in &difference.lines {
        let line = printable(line, false);
        let shade = match line.as_bytes().first() {
            Some(b'+') => GREEN,
            Some(b'-') => RED,
            Some(b'@') => CYAN,
            _ => "",
        };
        match colour && !shade.is_empty() {
            true => text.push_str(&format!("  {shade}{line}{RESET}\n")),
            false => text.push_str(&format!("  {line}\n")),
        }
    }
    if difference.lines_cut > 0 {
        text.push_str(&format!("  … {} more lines\n", difference.lines_cut));
    }
}
