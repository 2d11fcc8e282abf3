//! Reads the encodings and the YAML syntax that Helm and kubectl accept.
//!
//! Both use go-yaml, which accepts more than the YAML specification does. Input is parsed as it is first. Only if that
//! fails is it rewritten by [`normalize`] and parsed again, so valid YAML keeps its meaning and is parsed once.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

pub mod budget;
mod encoding;
mod json_text;
mod normalize;
#[cfg(test)]
mod tests;

pub use encoding::{EncodingError, decode, decode_lossy};
pub use json_text::JsonText;
pub use normalize::normalize;
use serde::de::DeserializeOwned;
use serde_saphyr::{Error, Options};

/// The options with which `0644` is octal, as for kubectl.
#[must_use]
pub fn kubectl_options() -> Options {
    let mut options = Options::default();
    options.legacy_octal_numbers = true;
    options
}

/// Deserializes a single document. Empty documents around it, such as after a final `---`, are ignored.
///
/// # Errors
/// The input is not YAML, does not fit `T`, or exceeds the budget in `options`.
pub fn from_str<T: DeserializeOwned>(text: &str, options: Options) -> Result<T, Error> {
    parse(text, options, |text, options| {
        serde_saphyr::from_str_with_options(text, options.clone()).or_else(|error| {
            if !matches!(error.without_snippet(), Error::MultipleDocuments { .. }) {
                return Err(error);
            }
            let documents = serde_saphyr::from_multiple_with_options(text, options)?;
            <[T; 1]>::try_from(documents).map(|[document]| document).map_err(|_| error)
        })
    })
}

/// Deserializes all documents that are not empty.
///
/// # Errors
/// The same as for [`from_str`].
pub fn from_multiple<T: DeserializeOwned>(text: &str, options: Options) -> Result<Vec<T>, Error> {
    parse(text, options, |text, options| serde_saphyr::from_multiple_with_options(text, options))
}

fn parse<T>(text: &str, mut options: Options, parser: impl Fn(&str, Options) -> Result<T, Error>) -> Result<T, Error> {
    // The lines around an error may contain passwords.
    options.with_snippet = false;
    // Programs that write YAML often quote numbers.
    options.coerce_quoted_scalars = true;
    // The parser limits the number of consecutive comments only if it has to report them.
    options.emit_comments = false;
    if let Some(budget) = options.budget.as_mut() {
        // One anchor with many aliases is common in charts. The size after expansion is still limited.
        budget.enforce_alias_anchor_ratio = false;
    }
    parser(text, options.clone()).or_else(|error| normalize(text).map_or(Err(error), |text| parser(&text, options)))
}
