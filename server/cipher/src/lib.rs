//! XChaCha20-Poly1305, as a node encrypts records and files with it.
//!
//! It is ChaCha20-Poly1305 under a key that `HChaCha20` derives from the first 16 bytes of the nonce
//! (draft-irtf-cfrg-xchacha-03, section 2). ChaCha20-Poly1305 comes from AWS-LC, which needs much less time for a short record
//! than the crate `chacha20poly1305`.
//!
//! `HChaCha20` is generic, so it is compiled with the settings of the crate that calls it. This crate has no generic function, and
//! is optimised in every profile.

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
pub use aws_lc_rs::error::Unspecified as Error;
use chacha20::{R20, hchacha};
use zeroize::Zeroizing;

pub const KEY_BYTES: usize = 32;
pub const NONCE_BYTES: usize = 24;
/// Length of the authentication tag.
pub const TAG_BYTES: usize = 16;

/// Length of the part of a nonce from which its key is derived.
const PREFIX_BYTES: usize = 16;

/// A cipher with its key, which is erased from memory when dropped.
pub struct Cipher(Zeroizing<[u8; KEY_BYTES]>);

impl Cipher {
    pub fn new(key: &[u8; KEY_BYTES]) -> Self {
        Self(Zeroizing::new(*key))
    }

    /// Encrypts `text` in place, and returns the tag that authenticates it together with `associated`.
    pub fn encrypt(
        &self,
        nonce: &[u8; NONCE_BYTES],
        associated: &[u8],
        text: &mut [u8],
    ) -> Result<[u8; TAG_BYTES], Error> {
        let (key, nonce) = self.derive(nonce)?;
        Ok(key.seal_in_place_separate_tag(nonce, Aad::from(associated), text)?.as_ref().try_into()?)
    }

    /// Decrypts a ciphertext that is followed by its tag. `text` must be as long as the ciphertext.
    pub fn decrypt(
        &self,
        nonce: &[u8; NONCE_BYTES],
        associated: &[u8],
        encrypted: &[u8],
        text: &mut [u8],
    ) -> Result<(), Error> {
        let (body, tag) = encrypted.split_last_chunk::<TAG_BYTES>().ok_or(Error)?;
        let (key, nonce) = self.derive(nonce)?;
        key.open_separate_gather(nonce, Aad::from(associated), body, tag, text)
    }

    /// The key and the nonce for ChaCha20-Poly1305. AWS-LC erases that key when it is dropped.
    fn derive(&self, nonce: &[u8; NONCE_BYTES]) -> Result<(LessSafeKey, Nonce), Error> {
        let (prefix, rest) = nonce.split_first_chunk::<PREFIX_BYTES>().ok_or(Error)?;
        let key = Zeroizing::new(hchacha::<R20>((&*self.0).into(), prefix.into()).0);
        let mut short_nonce = [0; 12];
        short_nonce[4..].copy_from_slice(rest);
        let key = LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &*key)?);
        Ok((key, Nonce::assume_unique_for_key(short_nonce)))
    }
}

#[cfg(test)]
mod tests {
    use std::array;

    use chacha20poly1305::{
        XChaCha20Poly1305,
        aead::{AeadInOut as _, KeyInit as _},
    };

    use super::*;

    const KEY: [u8; KEY_BYTES] = *b"a key of exactly thirty-two byte";

    /// Releases up to 0.3 have encrypted stored data with that crate.
    #[test]
    fn ciphertexts_are_those_of_the_crate_chacha20poly1305() {
        let (ours, theirs) = (Cipher::new(&KEY), XChaCha20Poly1305::new(&KEY.into()));
        for length in (0..=1_100_usize).chain([65_535, 65_536, 65_537]) {
            let text: Vec<u8> = (0..length).map(|position| (position % 251) as u8).collect();
            let nonce = array::from_fn(|position| (length + 7 * position) as u8);
            let associated = &text[..length % 70];
            let mut expected = text.clone();
            theirs.encrypt_in_place(&nonce.into(), associated, &mut expected).unwrap();

            let mut encrypted = text.clone();
            let tag = ours.encrypt(&nonce, associated, &mut encrypted).unwrap();
            assert!([&encrypted[..], &tag].concat() == expected, "{length} bytes");
            let mut decrypted = vec![0; length];
            ours.decrypt(&nonce, associated, &expected, &mut decrypted).unwrap();
            assert!(decrypted == text, "{length} bytes");
        }
    }

    #[test]
    fn a_failed_decryption_reveals_nothing() {
        let (cipher, nonce, mut encrypted) = (Cipher::new(&KEY), [1; NONCE_BYTES], b"secret".to_vec());
        let tag = cipher.encrypt(&nonce, b"here", &mut encrypted).unwrap();
        encrypted.extend(tag);
        let mut text = [0; 6];
        assert!(cipher.decrypt(&nonce, b"there", &encrypted, &mut text).is_err());
        assert_eq!(text, [0; 6]);
        for wrong_length in [5, 7] {
            assert!(cipher.decrypt(&nonce, b"here", &encrypted, &mut vec![0; wrong_length]).is_err());
        }
    }
}
