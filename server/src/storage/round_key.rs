//! Encryption with a round's key: XChaCha20-Poly1305, for records and for files.
//!
//! A record begins with a random 24-byte nonce, and is bound to its location in the database, so that records cannot be
//! swapped. A file has its own key, and is encrypted segment by segment.

use silhouette_cipher::{Cipher, Error, KEY_BYTES, NONCE_BYTES, TAG_BYTES};
use zeroize::Zeroizing;

use super::StorageError;
use crate::ids::Digest;

/// The key of one round; erased from memory when dropped.
pub(crate) struct RoundKey(Zeroizing<[u8; KEY_BYTES]>);

impl RoundKey {
    pub(super) fn draw() -> Result<Self, StorageError> {
        let mut bytes = Zeroizing::new([0; KEY_BYTES]);
        getrandom::fill(bytes.as_mut()).map_err(StorageError::Randomness)?;
        Ok(Self(bytes))
    }

    /// `None` unless there are as many bytes as a key has.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(|bytes| Self(Zeroizing::new(bytes)))
    }

    /// The key as it is stored.
    pub(super) fn bytes(&self) -> &[u8; KEY_BYTES] {
        &self.0
    }

    /// Encrypts `secret`, bound to `location`.
    pub(crate) fn encrypt(&self, location: &[u8], secret: &[u8]) -> Result<Vec<u8>, StorageError> {
        let mut nonce = [0; NONCE_BYTES];
        getrandom::fill(&mut nonce).map_err(StorageError::Randomness)?;
        // Encrypted in place: chunks are long, and every further copy would need new memory.
        let mut encrypted = Vec::with_capacity(NONCE_BYTES + secret.len() + TAG_BYTES);
        encrypted.extend_from_slice(&nonce);
        encrypted.extend_from_slice(secret);
        let body = &mut encrypted[NONCE_BYTES..];
        let tag = self
            .cipher()
            .encrypt(&nonce, location, body)
            .map_err(|_| StorageError::Damaged { record: "secret", why: "too long to encrypt".to_owned() })?;
        encrypted.extend_from_slice(&tag);
        Ok(encrypted)
    }

    /// Decrypts what [`RoundKey::encrypt`] made; `None` if it was made with another key, for another location, or
    /// altered.
    pub(crate) fn decrypt(&self, location: &[u8], encrypted: &[u8]) -> Option<Vec<u8>> {
        let (nonce, body) = encrypted.split_first_chunk::<NONCE_BYTES>()?;
        let mut secret = vec![0; body.len().checked_sub(TAG_BYTES)?];
        self.cipher().decrypt(nonce, location, body, &mut secret).ok()?;
        Some(secret)
    }

    /// The key of the file whose content has this digest.
    pub(crate) fn file_key(&self, digest: Digest) -> FileKey {
        FileKey(Self(Zeroizing::new(*blake3::keyed_hash(&self.0, &digest.0).as_bytes())).cipher())
    }

    fn cipher(&self) -> Cipher {
        Cipher::new(&self.0)
    }
}

/// The key of one encoding file.
///
/// The segment numbers are the nonces. Reusing them is safe because the key depends on the content's digest: encrypting
/// the same content again gives the same bytes. That also makes it possible to compare a damaged file with an intact
/// one. Never encrypt anything that does not have the digest.
pub(crate) struct FileKey(Cipher);

impl FileKey {
    /// Encrypts a segment in place and appends its authentication tag.
    pub(crate) fn encrypt(&self, number: u64, segment: &mut Vec<u8>) -> Result<(), Error> {
        let tag = self.0.encrypt(&nonce(number), b"", segment)?;
        segment.extend_from_slice(&tag);
        Ok(())
    }

    /// Decrypts what [`FileKey::encrypt`] made into `segment`, which must be as long as the segment was.
    pub(crate) fn decrypt(&self, number: u64, encrypted: &[u8], segment: &mut [u8]) -> Result<(), Error> {
        self.0.decrypt(&nonce(number), b"", encrypted, segment)
    }
}

fn nonce(number: u64) -> [u8; NONCE_BYTES] {
    let mut nonce = [0; NONCE_BYTES];
    nonce[..size_of::<u64>()].copy_from_slice(&number.to_le_bytes());
    nonce
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn a_record_decrypts_only_unaltered_with_its_key_and_location() {
        let key = RoundKey::draw().unwrap();
        let encrypted = key.encrypt(b"here", b"secret").unwrap();
        assert_eq!(key.decrypt(b"here", &encrypted).as_deref(), Some(&b"secret"[..]));
        assert_eq!(key.decrypt(b"there", &encrypted), None);
        assert_eq!(RoundKey::draw().unwrap().decrypt(b"here", &encrypted), None);
        for position in 0..encrypted.len() {
            let mut altered = encrypted.clone();
            altered[position] ^= 1;
            assert_eq!(key.decrypt(b"here", &altered), None, "byte {position}");
        }
        assert_eq!(key.decrypt(b"here", b"short"), None);
    }

    #[test]
    fn a_segment_decrypts_only_unaltered_with_its_number_digest_and_key() {
        let (key, digest) = (RoundKey::draw().unwrap(), Digest([1; 32]));
        let mut encrypted = b"segment".to_vec();
        key.file_key(digest).encrypt(3, &mut encrypted).unwrap();
        let opens = |key: &RoundKey, digest, number, encrypted: &[u8]| {
            let mut segment = [0; 7];
            key.file_key(digest).decrypt(number, encrypted, &mut segment).is_ok() && segment == *b"segment"
        };
        assert!(opens(&key, digest, 3, &encrypted));
        assert!(!opens(&key, digest, 2, &encrypted));
        assert!(!opens(&key, Digest([2; 32]), 3, &encrypted));
        assert!(!opens(&RoundKey::draw().unwrap(), digest, 3, &encrypted));
        for position in 0..encrypted.len() {
            let mut altered = encrypted.clone();
            altered[position] ^= 1;
            assert!(!opens(&key, digest, 3, &altered), "byte {position}");
        }
    }
}
