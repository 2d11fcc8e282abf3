//! Optional settings of a render.

/// Options of [`render_with`](crate::render_with). Start from `Options::default()` and set fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Options {
    /// The key type of `genCA`, `genSelfSignedCert` and `genSignedCert`.
    pub certificate_keys: CertificateKeys,
    /// Leaves [`Rendered::crds`](crate::Rendered::crds) empty, for callers that only print. Like `helm template`, they
    /// need not parse `crds/`, which is most of the work for many charts.
    pub skip_crd_parsing: bool,
    /// Evaluates no template, for callers that need only the CRDs of the enabled charts.
    pub skip_templates: bool,
    /// Of the subcharts of a package without `Chart.yaml`, uses only libraries, and warns about the others.
    pub only_library_subcharts: bool,
    /// Integers in [`Input::roots`](crate::Input::roots), and in the values of a package without `Chart.yaml`, are
    /// `int64` and not `float64`.
    pub keeps_integers: bool,
}

/// The key type of generated certificates. It has no effect on any other random value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CertificateKeys {
    /// RSA with 2048 bits, as in Helm.
    #[default]
    Rsa,
    /// ECDSA on P-256, for releases that were installed with such keys.
    Ecdsa,
}
