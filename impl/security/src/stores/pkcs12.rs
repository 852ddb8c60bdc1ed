//! PKCS12 stores (RFC 7292).

use std::borrow::Cow;

use hmac::{Hmac, KeyInit, Mac};
use rustls::pki_types::CertificateDer;

use super::encryption::{
    Purpose, check_iterations, decrypt, decrypt_key, pkcs12_derive, pkcs12_passwords,
};
use super::errors::StoreError;
use super::{KeyEntry, Store};
use crate::crypto::{Hash, with_digest};
use crate::der::Reader;

const DATA: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_DATA: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
const LOCAL_KEY_ID: &str = "1.2.840.113549.1.9.21";
/// The attribute by which Java marks trusted certificates.
const TRUSTED_USAGE: &str = "2.16.840.1.113894.746875.1.1";

/// An entry of a store.
struct Bag {
    kind: String,
    value: Vec<u8>,
    /// Equal for a private key and its certificate.
    key_id: Option<Vec<u8>>,
    is_trusted: bool,
}

/// Parses a store. Without a password, its integrity is not checked, and only the empty password
/// is tried on encrypted parts. Without `key_password`, private keys are not decrypted.
pub(super) fn parse(
    bytes: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<Store, StoreError> {
    let (content, mac) = split(bytes).ok_or_else(|| {
        StoreError::format("it is neither a JKS nor a PKCS12 store, or it is damaged")
    })?;
    if let (Some(mac), Some(password)) = (mac, password) {
        check_mac(mac, &content, password)?;
    }
    let mut bags = Vec::new();
    let mut parts = Reader(&content).sequence().ok_or_else(StoreError::damaged)?;
    while !parts.is_empty() {
        let part = match read_part(&mut parts).ok_or_else(StoreError::damaged)? {
            (None, plain) => plain.into_owned(),
            (Some(algorithm), data) => decrypt(algorithm, &data, password.unwrap_or_default())?
                .ok_or(StoreError::Password)?,
        };
        let mut entries = Reader(&part).sequence().ok_or_else(StoreError::damaged)?;
        while !entries.is_empty() {
            bags.push(Bag::read(&mut entries).ok_or_else(StoreError::damaged)?);
        }
    }
    assemble(&bags, key_password)
}

/// Returns the content of a store, and its `MacData`.
fn split(bytes: &[u8]) -> Option<(Cow<'_, [u8]>, Option<Reader<'_>>)> {
    let mut store = Reader(bytes).sequence()?;
    let _version = store.number()?;
    let (None, content) = read_part(&mut store)? else { return None };
    // A MAC that cannot be read is not absent.
    let mac = if store.is_empty() { None } else { Some(store.sequence()?) };
    Some((content, mac))
}

/// The algorithm that has encrypted a part of a store, and the bytes of the part.
type Part<'a> = (Option<&'a [u8]>, Cow<'a, [u8]>);

/// Reads a `ContentInfo`.
fn read_part<'a>(parts: &mut Reader<'a>) -> Option<Part<'a>> {
    let mut part = parts.sequence()?;
    let (kind, mut content) = (part.oid()?, part.explicit(0)?);
    match kind.as_str() {
        DATA => Some((None, content.octets()?)),
        ENCRYPTED_DATA => {
            let mut encrypted = content.sequence()?;
            let _version = encrypted.number()?;
            let mut info = encrypted.sequence()?;
            let _kind = info.oid()?;
            Some((Some(info.raw()?), info.implicit_octets(0)?))
        }
        _ => None,
    }
}

fn check_mac(mut mac: Reader<'_>, content: &[u8], password: &str) -> Result<(), StoreError> {
    let fields = mac.sequence().and_then(|mut digest| {
        Some((digest.algorithm()?.0, digest.octets()?, mac.octets()?, mac.number().unwrap_or(1)))
    });
    let (oid, expected, salt, iterations) = fields.ok_or_else(StoreError::damaged)?;
    check_iterations(iterations)?;
    macro_rules! is_valid_with {
        ($digest:ty) => {
            pkcs12_passwords(password).iter().any(|password| {
                let bytes = <$digest as sha2::Digest>::output_size();
                let key =
                    pkcs12_derive::<$digest>(password, &salt, iterations, Purpose::Mac, bytes);
                Hmac::<$digest>::new_from_slice(&key)
                    .is_ok_and(|mac| mac.chain_update(content).verify_slice(&expected).is_ok())
            })
        };
    }
    let is_valid = match (oid.as_str(), Hash::from_oid(&oid)) {
        (_, Some(hash)) => with_digest!(hash, D => is_valid_with!(D)),
        ("1.3.14.3.2.26", _) => is_valid_with!(sha1::Sha1),
        ("1.2.840.113549.1.5.14", _) => {
            return Err(StoreError::format("its MAC algorithm PBMAC1 is not supported"));
        }
        _ => return Err(StoreError::format(format!("its MAC algorithm {oid} is not supported"))),
    };
    is_valid.then_some(()).ok_or(StoreError::Password)
}

impl Bag {
    fn read(entries: &mut Reader<'_>) -> Option<Self> {
        let mut fields = entries.sequence()?;
        let (kind, value) = (fields.oid()?, fields.explicit(0)?.raw()?.to_vec());
        let mut bag = Self { kind, value, key_id: None, is_trusted: false };
        let mut attributes = fields.set().unwrap_or(Reader(&[]));
        while !attributes.is_empty() {
            let mut attribute = attributes.sequence()?;
            match attribute.oid()?.as_str() {
                LOCAL_KEY_ID => bag.key_id = Some(attribute.set()?.octets()?.into_owned()),
                TRUSTED_USAGE => bag.is_trusted = true,
                _ => {}
            }
        }
        Some(bag)
    }

    fn certificate(&self) -> Option<CertificateDer<'static>> {
        let mut fields = Reader(&self.value).sequence()?;
        let _kind = fields.oid()?;
        Some(fields.explicit(0)?.octets()?.into_owned().into())
    }
}

fn assemble(bags: &[Bag], key_password: Option<&str>) -> Result<Store, StoreError> {
    let mut store = Store::default();
    let mut certificates = Vec::new();
    for bag in bags.iter().filter(|bag| bag.kind == CERTIFICATE_BAG) {
        let certificate = bag.certificate().ok_or_else(StoreError::damaged)?;
        if bag.is_trusted {
            store.trusted.push(certificate.clone());
        }
        certificates.push((&bag.key_id, certificate));
    }
    for bag in bags.iter().filter(|bag| [KEY_BAG, ENCRYPTED_KEY_BAG].contains(&&*bag.kind)) {
        // The store can contain older certificates for the same key.
        let (own, others): (Vec<_>, Vec<_>) =
            certificates.iter().partition(|(key_id, _)| **key_id == bag.key_id);
        // Java trusts the certificate of a private key, too.
        store.trusted.extend(own.first().map(|(_, certificate)| certificate.clone()));
        let Some(password) = key_password else { continue };
        let is_plain = bag.kind == KEY_BAG;
        let pkcs8 = if is_plain { bag.value.clone() } else { decrypt_key(&bag.value, password)? };
        let certificates = own.iter().chain(&others).map(|(_, one)| one.clone()).collect();
        store.keys.push(KeyEntry { pkcs8, certificates });
    }
    Ok(store)
}
