//! Java's own stores, JKS and JCEKS.

use rustls::pki_types::CertificateDer;
use sha1::{Digest, Sha1};

use super::encryption::{decrypt_key, utf16};
use super::errors::StoreError;
use super::{KeyEntry, Store};

/// The first bytes of a JKS store and of a JCEKS store.
pub(super) const MAGICS: [[u8; 4]; 2] = [[0xFE, 0xED, 0xFE, 0xED], [0xCE; 4]];
const DIGEST_BYTES: usize = 20;
const PRIVATE_KEY: u32 = 1;
const TRUSTED_CERTIFICATE: u32 = 2;
const SECRET_KEY: u32 = 3;

/// Parses a store. Without a password, its integrity is not checked. Without `key_password`,
/// private keys are not decrypted.
///
/// Format: magic, version, number of entries, entries, and a digest of the password and everything
/// before. Numbers are big-endian.
pub(super) fn parse(
    bytes: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<Store, StoreError> {
    let (content, digest) =
        bytes.split_last_chunk::<DIGEST_BYTES>().ok_or_else(StoreError::damaged)?;
    if let Some(password) = password {
        let expected = Sha1::new()
            .chain_update(utf16(password))
            .chain_update("Mighty Aphrodite")
            .chain_update(content)
            .finalize();
        if expected.as_slice() != digest {
            return Err(StoreError::Password);
        }
    }
    parse_entries(&mut Reader(content), key_password)?.ok_or_else(StoreError::damaged)
}

/// Returns `None` if the store ends early, or contains an unknown entry.
fn parse_entries(
    reader: &mut Reader<'_>,
    key_password: Option<&str>,
) -> Result<Option<Store>, StoreError> {
    let mut store = Store::default();
    let (Some(_magic), Some(version @ 1..=2), Some(count)) =
        (reader.number(), reader.number(), reader.number())
    else {
        return Ok(None);
    };
    for _ in 0..count {
        let (Some(kind), Some(_alias), Some(_created)) =
            (reader.number(), reader.text(), reader.take(8))
        else {
            return Ok(None);
        };
        match kind {
            PRIVATE_KEY => {
                let (Some(encrypted), Some(length)) = (reader.bytes(), reader.number()) else {
                    return Ok(None);
                };
                let mut chain = Vec::new();
                for _ in 0..length {
                    let Some(certificate) = reader.certificate(version) else { return Ok(None) };
                    chain.push(certificate);
                }
                // Java trusts the certificate of a private key, too.
                store.trusted.extend(chain.first().cloned());
                if let Some(password) = key_password {
                    let pkcs8 = decrypt_key(encrypted, password)?;
                    store.keys.push(KeyEntry { pkcs8, certificates: chain });
                }
            }
            TRUSTED_CERTIFICATE => {
                let Some(certificate) = reader.certificate(version) else { return Ok(None) };
                store.trusted.push(certificate);
            }
            SECRET_KEY if reader.skip_secret_key().is_some() => {}
            _ => return Ok(None),
        }
    }
    Ok(Some(store))
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    fn number(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.number()?;
        self.take(length as usize)
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        let length = u16::from_be_bytes(self.take(2)?.try_into().ok()?);
        self.take(length.into())
    }

    /// Skips a serialized Java object, which has no length. It ends with the name of its
    /// algorithm twice: as a string, and as a string or a reference.
    fn skip_secret_key(&mut self) -> Option<()> {
        const NAME: &[u8] = b"t\0\x16PBEWithMD5AndTripleDES";
        const REFERENCE_BYTES: usize = 5;
        let start = self.0.windows(NAME.len()).position(|bytes| bytes == NAME)?;
        self.take(start + NAME.len())?;
        self.take(if self.0.starts_with(NAME) { NAME.len() } else { REFERENCE_BYTES }).map(drop)
    }

    fn certificate(&mut self, version: u32) -> Option<CertificateDer<'static>> {
        if version == 2 {
            let _type = self.text()?;
        }
        Some(CertificateDer::from(self.bytes()?.to_vec()))
    }
}
