//! XChaCha20-Poly1305, as a node encrypts records and files with it.
//!
//! The cipher's code is generic, so it is compiled with the settings of the crate that calls it. Without optimisation
//! it is too slow even for tests. This crate has no generic function, and is optimised in every profile.

pub use chacha20poly1305::Error;
use chacha20poly1305::{
    Key, Tag, XChaCha20Poly1305, XNonce,
    aead::{AeadInOut as _, KeyInit as _, inout::InOutBuf},
};

pub const KEY_BYTES: usize = 32;
pub const NONCE_BYTES: usize = 24;
/// Length of the authentication tag.
pub const TAG_BYTES: usize = 16;

/// A cipher with its key, which is erased from memory when dropped.
pub struct Cipher(XChaCha20Poly1305);

impl Cipher {
    pub fn new(key: &[u8; KEY_BYTES]) -> Self {
        Self(XChaCha20Poly1305::new(&Key::from(*key)))
    }

    /// Encrypts `text` in place, and returns the tag that authenticates it together with `associated`.
    pub fn encrypt(
        &self,
        nonce: &[u8; NONCE_BYTES],
        associated: &[u8],
        text: &mut [u8],
    ) -> Result<[u8; TAG_BYTES], Error> {
        Ok(self.0.encrypt_inout_detached(&XNonce::from(*nonce), associated, text.into())?.into())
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
        let buffers = InOutBuf::new(body, text).map_err(|_| Error)?;
        self.0.decrypt_inout_detached(&XNonce::from(*nonce), associated, buffers, &Tag::from(*tag))
    }
}
