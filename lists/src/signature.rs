//! A publisher's Ed25519 keys, and the signature of a manifest.

use std::{fmt, str::FromStr};

use ed25519_dalek::VerifyingKey;
use thiserror::Error;

use crate::ListError;

/// Precedes the manifest in what is signed, so that a signature means nothing in another protocol.
const CONTEXT: &[u8] = b"silhouette hashed list\0";

/// How far a publisher's clock may be ahead of a reader's: a day, which allows for a wrong time zone. Without a bound, one list from
/// a wrong clock could be replayed, and would outrank all others, for years.
const MAX_AHEAD_MS: u64 = 86_400_000;

/// Why a text is not a key.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum KeyError {
    /// It is empty, as when a variable is not set.
    #[error("the public key is empty; pass the 64 hexadecimal digits that `silhouettectl series keygen` printed")]
    Empty,
    /// It is not a public key.
    #[error("the public key is not valid; pass the 64 hexadecimal digits that `silhouettectl series keygen` printed")]
    NotPublic,
    /// It is a private key where a public one belongs.
    #[error("this is a private key, which must stay secret; readers need the public key")]
    Private,
    /// It is not a private key that can sign lists.
    #[error("not an unencrypted Ed25519 private key in PEM (PKCS#8); make one with `silhouettectl series keygen`")]
    NotPrivate,
}

/// The key with which readers verify a publisher's lists. It is written as 64 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PublicKey([u8; 32]);

impl PublicKey {
    /// Reads a key; `None` unless it is a point of large order.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        VerifyingKey::try_from(bytes).ok().filter(|key| !key.is_weak()).map(|key| Self(key.to_bytes()))
    }

    /// The key's 32 bytes.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    pub(crate) fn has_signed(&self, manifest: &[u8], signature: &[u8]) -> bool {
        let verify = || {
            let signature = ed25519_dalek::Signature::from_slice(signature)?;
            VerifyingKey::from_bytes(&self.0)?.verify_strict(&[CONTEXT, manifest].concat(), &signature)
        };
        verify().is_ok()
    }
}

impl FromStr for PublicKey {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim_start_matches('\u{feff}').trim() {
            "" => Err(KeyError::Empty),
            pem if pem.contains("PRIVATE KEY") => Err(KeyError::Private),
            digits => hex::decode(digits).ok().and_then(|bytes| Self::from_bytes(&bytes)).ok_or(KeyError::NotPublic),
        }
    }
}

impl fmt::Display for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&hex::encode(self.0))
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PublicKey({self})")
    }
}

/// Who has signed a list, and when. The signature is correct, but the signer may be anyone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Signature {
    /// The key that has signed the list.
    pub signer: PublicKey,
    /// The time of signing, in milliseconds since 1970.
    pub signed_ms: u64,
    /// The time from which readers refuse the list, in milliseconds since 1970.
    pub expires_ms: u64,
}

impl Signature {
    /// Fails unless the signature of this list is valid at `now_ms`.
    pub fn check_times(&self, round_id: &str, now_ms: u64) -> Result<(), ListError> {
        let ahead_ms = self.signed_ms.saturating_sub(now_ms);
        if ahead_ms > MAX_AHEAD_MS {
            return Err(ListError::SignedInFuture { round_id: round_id.to_owned(), ahead_ms });
        }
        match now_ms.checked_sub(self.expires_ms) {
            Some(ago_ms) => Err(ListError::Expired { round_id: round_id.to_owned(), ago_ms }),
            None => Ok(()),
        }
    }
}

#[cfg(feature = "native")]
mod private {
    use std::fmt;

    use ed25519_dalek::{
        Signer as _,
        pkcs8::{DecodePrivateKey as _, EncodePrivateKey as _, KeypairBytes, spki::der::pem::LineEnding},
    };
    use zeroize::Zeroizing;

    use super::{CONTEXT, KeyError, PublicKey};

    /// A publisher's private key. It is wiped when dropped, and never printed.
    #[derive(Clone)]
    pub struct SigningKey(ed25519_dalek::SigningKey);

    impl SigningKey {
        /// Draws a key from the operating system's randomness.
        pub fn generate() -> Result<Self, getrandom::Error> {
            let mut secret = Zeroizing::new([0; 32]);
            getrandom::fill(&mut *secret)?;
            Ok(Self(ed25519_dalek::SigningKey::from_bytes(&secret)))
        }

        /// Reads a PKCS#8 PEM file, such as one from `openssl genpkey -algorithm ed25519`.
        pub fn from_pem(pem: &str) -> Result<Self, KeyError> {
            let pem = pem.trim_start_matches('\u{feff}').trim();
            ed25519_dalek::SigningKey::from_pkcs8_pem(pem).map(Self).map_err(|_| KeyError::NotPrivate)
        }

        /// The key as a PKCS#8 PEM file. It leaves out the public key, since OpenSSL 3.0 would refuse that form.
        #[expect(clippy::missing_panics_doc, reason = "the encoding has a fixed length, so it cannot fail")]
        pub fn to_pem(&self) -> Zeroizing<String> {
            let key = KeypairBytes { secret_key: self.0.to_bytes(), public_key: None };
            key.to_pkcs8_pem(LineEnding::LF).expect("32 bytes can be encoded")
        }

        /// The key that readers need.
        pub fn public_key(&self) -> PublicKey {
            PublicKey(self.0.verifying_key().to_bytes())
        }

        /// A secret for the digests of entries, which reveals nothing about this key.
        pub(crate) fn digest_key(&self) -> Zeroizing<[u8; 32]> {
            Zeroizing::new(blake3::derive_key("silhouette-lists v1 entries digest", self.0.as_bytes()))
        }

        pub(crate) fn sign(&self, manifest: &[u8]) -> [u8; 64] {
            self.0.sign(&[CONTEXT, manifest].concat()).to_bytes()
        }
    }

    impl fmt::Debug for SigningKey {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.debug_struct("SigningKey").field("public_key", &self.public_key()).finish_non_exhaustive()
        }
    }
}

#[cfg(feature = "native")]
pub use private::SigningKey;
