//! Password-based encryption of private keys and of the parts of stores.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, KeyInit, KeyIvInit};
use des::{Des, TdesEde2, TdesEde3};
use md5::Md5;
use pkcs5::EncryptionScheme;
use rc2::Rc2;
use sha1::{Digest, Sha1};
use sha2::digest::block_api::BlockSizeUser;

use super::errors::StoreError;
use crate::der::Reader;

/// Maximum number of iterations of a key derivation, as in Java.
const MAX_ITERATIONS: u32 = 5_000_000;
/// Maximum product of the three parameters of scrypt. It needs 128 times as many bytes.
const MAX_SCRYPT_COST: u64 = 1 << 21;

/// The purpose of the bytes that [`pkcs12_derive`] returns.
#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Key = 1,
    Iv = 2,
    Mac = 3,
}

/// Decrypts an `EncryptedPrivateKeyInfo`, and returns the key in the format PKCS8.
pub(super) fn decrypt_key(encrypted: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let parts =
        Reader(encrypted).sequence().and_then(|mut info| Some((info.raw()?, info.octets()?)));
    let (algorithm, data) = parts.ok_or_else(|| StoreError::format("a private key is damaged"))?;
    decrypt(algorithm, &data, password)?.ok_or(StoreError::KeyPassword)
}

/// Decrypts a sequence by an `AlgorithmIdentifier`. Returns `None` if the password is wrong.
pub(super) fn decrypt(
    algorithm: &[u8],
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, StoreError> {
    let (oid, parameters) = Reader(algorithm).algorithm().ok_or_else(StoreError::damaged)?;
    let pkcs12 = |cipher: Cipher, key_bytes| {
        let (salt, iterations) = salt_and_iterations(parameters)?;
        Ok::<_, StoreError>(pkcs12_passwords(password).iter().find_map(|password| {
            let derive =
                |purpose, bytes| pkcs12_derive::<Sha1>(password, &salt, iterations, purpose, bytes);
            cipher(&derive(Purpose::Key, key_bytes), &derive(Purpose::Iv, 8), data)
        }))
    };
    let pbes1 = |cipher: Cipher, derive: fn(&[u8], &[u8], u32) -> Vec<u8>| {
        let (salt, iterations) = salt_and_iterations(parameters)?;
        let derived = derive(password.as_bytes(), &salt, iterations);
        let (key, iv) = derived.split_at(derived.len() - 8);
        Ok::<_, StoreError>(cipher(key, iv, data))
    };
    match oid.as_str() {
        "1.2.840.113549.1.5.13" => pbes2(algorithm, data, password),
        "1.2.840.113549.1.12.1.1" => pkcs12(rc4, 16),
        "1.2.840.113549.1.12.1.2" => pkcs12(rc4, 5),
        "1.2.840.113549.1.12.1.3" => pkcs12(cbc::<TdesEde3>, 24),
        "1.2.840.113549.1.12.1.4" => pkcs12(cbc::<TdesEde2>, 16),
        "1.2.840.113549.1.12.1.5" => pkcs12(cbc::<Rc2>, 16),
        "1.2.840.113549.1.12.1.6" => pkcs12(cbc::<Rc2>, 5),
        "1.2.840.113549.1.5.3" => pbes1(cbc::<Des>, pbkdf1::<Md5>),
        "1.2.840.113549.1.5.10" => pbes1(cbc::<Des>, pbkdf1::<Sha1>),
        "1.3.6.1.4.1.42.2.19.1" => pbes1(cbc::<TdesEde3>, jceks_derive),
        "1.3.6.1.4.1.42.2.17.1.1" => Ok(jks(data, password)),
        _ => Err(StoreError::format(format!("its encryption {oid} is not supported"))),
    }
}

/// Decrypts data by a key and an initialization vector.
type Cipher = fn(&[u8], &[u8], &[u8]) -> Option<Vec<u8>>;

fn cbc<C: BlockCipherDecrypt + KeyInit>(key: &[u8], iv: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    let decryptor = cbc::Decryptor::<C>::new_from_slices(key, iv).ok()?;
    as_sequence(decryptor.decrypt_padded_vec::<Pkcs7>(data).ok()?)
}

fn rc4(key: &[u8], _iv: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    let mut state: [u8; 256] = std::array::from_fn(|at| at as u8);
    let mut j = 0;
    for i in 0..256 {
        j = (j + usize::from(state[i]) + usize::from(key[i % key.len()])) % 256;
        state.swap(i, j);
    }
    j = 0;
    let plain = data.iter().zip(1..).map(|(byte, position)| {
        let i = position % 256;
        j = (j + usize::from(state[i])) % 256;
        state.swap(i, j);
        byte ^ state[usize::from(state[i].wrapping_add(state[j]))]
    });
    as_sequence(plain.collect())
}

/// Returns the bytes if they are one sequence. A wrong password can give valid padding by chance.
fn as_sequence(plain: Vec<u8>) -> Option<Vec<u8>> {
    let mut reader = Reader(&plain);
    (reader.sequence().is_some() && reader.is_empty()).then_some(plain)
}

fn pbes2(algorithm: &[u8], data: &[u8], password: &str) -> Result<Option<Vec<u8>>, StoreError> {
    let unsupported =
        || StoreError::format("its encryption is not supported: PBES2 must use AES, 3DES or DES");
    let scheme = EncryptionScheme::try_from(algorithm).map_err(|_| unsupported())?;
    let derivation = &scheme.pbes2().ok_or_else(unsupported)?.kdf;
    if let Some(pbkdf2) = derivation.pbkdf2() {
        check_iterations(pbkdf2.iteration_count)?;
    }
    if let Some(scrypt) = derivation.scrypt() {
        // The crate `pkcs5` panics for a cost of 0.
        if !scrypt.cost_parameter.is_power_of_two() {
            return Err(StoreError::damaged());
        }
        let factor = u64::from(scrypt.block_size) * u64::from(scrypt.parallelization);
        if factor.saturating_mul(scrypt.cost_parameter) > MAX_SCRYPT_COST {
            return Err(StoreError::format("its parameters of scrypt need too much memory"));
        }
    }
    match scheme.decrypt(password, data) {
        Ok(plain) => Ok(as_sequence(plain)),
        Err(pkcs5::Error::DecryptFailed | pkcs5::Error::EncryptFailed) => Ok(None),
        Err(_) => Err(unsupported()),
    }
}

fn salt_and_iterations(mut parameters: Reader<'_>) -> Result<(Vec<u8>, u32), StoreError> {
    let parts =
        parameters.sequence().and_then(|mut parts| Some((parts.octets()?, parts.number()?)));
    let (salt, iterations) = parts.ok_or_else(StoreError::damaged)?;
    Ok((salt.into_owned(), check_iterations(iterations)?))
}

pub(super) fn check_iterations(iterations: u32) -> Result<u32, StoreError> {
    if iterations > MAX_ITERATIONS {
        let reason = format!("its password needs {iterations} iterations, above {MAX_ITERATIONS}");
        return Err(StoreError::format(reason));
    }
    Ok(iterations)
}

/// Returns a password as Java's characters.
pub(super) fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

/// Returns the encodings of a password in PKCS12. Programs disagree about the empty one.
pub(super) fn pkcs12_passwords(password: &str) -> Vec<Vec<u8>> {
    let terminated = [utf16(password), vec![0, 0]].concat();
    if password.is_empty() { vec![terminated, Vec::new()] } else { vec![terminated] }
}

/// Derives `length` bytes from a password (RFC 7292, appendix B.2).
pub(super) fn pkcs12_derive<D: Digest + BlockSizeUser>(
    password: &[u8],
    salt: &[u8],
    iterations: u32,
    purpose: Purpose,
    length: usize,
) -> Vec<u8> {
    let block = D::block_size();
    let fill = |bytes: &[u8]| -> Vec<u8> {
        bytes.iter().copied().cycle().take(bytes.len().next_multiple_of(block)).collect()
    };
    let mut input = [fill(salt), fill(password)].concat();
    let mut derived = Vec::new();
    while derived.len() < length {
        let first = D::new().chain_update(vec![purpose as u8; block]).chain_update(&input);
        let digest = (1..iterations).fold(first.finalize(), |digest, _| D::digest(digest));
        derived.extend_from_slice(&digest);
        let addend = fill(&digest);
        for number in input.chunks_mut(block) {
            let mut sum = 1;
            for (byte, added) in number.iter_mut().zip(&addend).rev() {
                sum += u16::from(*byte) + u16::from(*added);
                *byte = sum as u8;
                sum >>= 8;
            }
        }
    }
    derived.truncate(length);
    derived
}

/// Derives a key for DES and an initialization vector (RFC 8018, section 5.1).
fn pbkdf1<D: Digest>(password: &[u8], salt: &[u8], iterations: u32) -> Vec<u8> {
    let first = D::new().chain_update(password).chain_update(salt).finalize();
    (1..iterations).fold(first, |digest, _| D::digest(digest))[..16].to_vec()
}

/// Derives a key for 3DES and an initialization vector, from each half of the salt separately.
fn jceks_derive(password: &[u8], salt: &[u8], iterations: u32) -> Vec<u8> {
    let (first, second) = salt.split_at(salt.len() / 2);
    let mut first = first.to_vec();
    if first == second {
        first.reverse();
    }
    let hash = |bytes: Vec<u8>, _: u32| {
        Md5::new().chain_update(bytes).chain_update(password).finalize().to_vec()
    };
    [first, second.to_vec()].map(|half| (0..iterations.max(1)).fold(half, hash)).concat()
}

/// Decrypts a key of a JKS store: a salt, the key combined by XOR with a chain of digests, and a
/// digest of the password and the key.
fn jks(data: &[u8], password: &str) -> Option<Vec<u8>> {
    let (salt, rest) = data.split_first_chunk::<20>()?;
    let (key, digest) = rest.split_last_chunk::<20>()?;
    let with_password = Sha1::new().chain_update(utf16(password));
    let mut key = key.to_vec();
    let mut mask = *salt;
    for chunk in key.chunks_mut(mask.len()) {
        mask = with_password.clone().chain_update(mask).finalize().into();
        for (byte, mask) in chunk.iter_mut().zip(mask) {
            *byte ^= mask;
        }
    }
    (with_password.chain_update(&key).finalize().as_slice() == digest).then_some(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scrypt_without_a_cost_is_an_error() {
        let pbes2: &[u8] = b"\x30\x4B\x06\x09\x2A\x86\x48\x86\xF7\x0D\x01\x05\x0D\x30\x3E";
        let scrypt = b"\x30\x1D\x06\x09\x2B\x06\x01\x04\x01\xDA\x47\x04\x0B\x30\x10\x04\x05salty";
        let aes = b"\x30\x1D\x06\x09\x60\x86\x48\x01\x65\x03\x04\x01\x02\x04\x10";
        let with_cost = |cost: u8| {
            let algorithm =
                [pbes2, scrypt, &[2, 1, cost, 2, 1, 1, 2, 1, 1], aes, &[0; 16]].concat();
            decrypt(&algorithm, &[0; 16], "wrong")
        };
        assert!(matches!(with_cost(2), Ok(None)));
        assert!(with_cost(0).is_err());
    }
}
