//! The HTTP conventions that readers at a URL and the command line's downloads share: which proxy to use, and how long to
//! stay away from a busy server. Nothing here does I/O.
//!
//! # Invariants
//! - A malformed proxy is never bypassed, and no error quotes it, since it may contain a password.
//!
//! # Example
//! ```
//! use silhouette_http::Proxies;
//!
//! let proxies = Proxies::read(|name| (name == "HTTPS_PROXY").then(|| "proxy:3128".to_owned()));
//! assert!(proxies.named_for("https://lists.example/")?.is_some());
//! assert!(proxies.named_for("http://lists.example/")?.is_none());
//! # Ok::<(), silhouette_http::ProxyError>(())
//! ```

mod proxies;
mod retry_after;

pub use proxies::{Proxies, ProxyError, is_loopback};
pub use retry_after::retry_after;
