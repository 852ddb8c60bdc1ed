//! The entries of the fuzz targets. No input may cause a panic.

use rustls::pki_types::{CertificateDer, ServerName};

use crate::certificate::{alternative_names, check_host, parse};
use crate::{oauth, stores, tls};

/// Takes bytes as a certificate of a peer and of its CA, and as a revocation list.
pub fn certificate(bytes: &[u8]) {
    let der = CertificateDer::from(bytes.to_vec());
    tls::fuzz(&der);
    let Ok(certificate) = parse(&der) else { return };
    let subject = certificate.subject();
    assert!(!subject.to_string().contains('\0'), "a principal has no unescaped NUL");
    let _ = (subject.has_invalid_text(), alternative_names(&certificate));
    let _ = check_host(&certificate, &ServerName::try_from("localhost").expect("a host name"));
}

/// Takes bytes as a key store.
pub fn store(bytes: &[u8]) {
    stores::fuzz(bytes);
}

/// Takes bytes as an OAuth token, as the claims of one, and as the keys of an OAuth server.
pub fn token(bytes: &[u8]) {
    oauth::fuzz(bytes);
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::pem::PemObject;

    use super::*;

    /// Passes each prefix of a sample, and the sample with each of its bytes changed.
    fn damage(sample: &[u8], target: fn(&[u8])) {
        for at in 0..sample.len() {
            target(&sample[..at]);
            let mut changed = sample.to_vec();
            changed[at] ^= 1 << (at % 8);
            target(&changed);
        }
    }

    #[test]
    fn damaged_input_causes_no_panic() {
        let pem = include_bytes!("../tests/data/node.crt");
        damage(&CertificateDer::from_pem_slice(pem).unwrap(), certificate);
        damage(include_bytes!("../tests/data/trust.jks").split_at(600).0, store);
        damage(br#"{"sub":"a","iat":1e3,"exp":9007199254740993,"scope":["b"]}"#, token);
    }
}
