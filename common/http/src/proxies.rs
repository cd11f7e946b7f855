//! Reads the variables that name forward proxies. Pure.

use std::net::IpAddr;

use http::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use url::Url;

/// The variable with this name does not hold the URL of a proxy. The message does not quote the value, which may have a password.
#[derive(Debug, Clone, thiserror::Error)]
#[error(
    "{0} is not the URL of a proxy, such as http://USER:PASSWORD@HOST:PORT; write special characters of a password with percent \
     signs, such as %23 for #"
)]
pub struct ProxyError(String);

/// Which URLs are reached through which proxy.
#[derive(Debug)]
pub struct Proxies {
    /// A malformed variable is an error only for the URLs that need it.
    http: Option<Result<Intercept, ProxyError>>,
    https: Option<Result<Intercept, ProxyError>>,
    /// Intercepts the URLs that `NO_PROXY` does not name.
    needs_proxy: Matcher,
}

impl Proxies {
    /// Reads the variables. `Matcher::from_env` would silently bypass a malformed proxy, or take a part of its password for its host.
    pub fn read(environment: impl Fn(&str) -> Option<String>) -> Self {
        // In a CGI program, HTTP_PROXY comes from a header of the visitor's request.
        let is_trusted = |name: &str| name != "HTTP_PROXY" || environment("REQUEST_METHOD").is_none();
        let get = |name: &str| environment(name).filter(|value| !value.trim().is_empty() && is_trusted(name));
        let exceptions = ["NO_PROXY", "no_proxy"].map(|name| get(name).unwrap_or_default());
        let is_disabled = exceptions.iter().any(|list| list.trim() == "*");
        // As for curl, a star among other entries matches nothing.
        let hosts: Vec<_> =
            exceptions.iter().flat_map(|list| list.split([',', ' '])).filter(|host| *host != "*").collect();
        let proxy = |name: &str| {
            let names = [name, &name.to_lowercase(), "ALL_PROXY", "all_proxy"];
            names.into_iter().find_map(|name| Some(parse(name, get(name)?.trim()))).filter(|_| !is_disabled)
        };
        Self {
            http: proxy("HTTP_PROXY"),
            https: proxy("HTTPS_PROXY"),
            needs_proxy: Matcher::builder().all("http://any").no(hosts.join(",")).build_lossy(),
        }
    }

    /// The proxy that the variables name for a URL.
    pub fn named_for(&self, url: &str) -> Result<Option<Intercept>, ProxyError> {
        let proxy = if url.starts_with("https:") { &self.https } else { &self.http };
        let is_excepted = url.parse().is_ok_and(|uri| self.needs_proxy.intercept(&uri).is_none());
        proxy.clone().filter(|_| !is_excepted).transpose()
    }

    /// The proxy for a reader's URL. Loopback has none: there it would mean the proxy's machine, and tokens are sent in plaintext.
    pub fn choose(&self, uri: &Uri) -> Result<Option<Intercept>, ProxyError> {
        if is_loopback(uri) { Ok(None) } else { self.named_for(&uri.to_string()) }
    }
}

/// Whether the host of a URI is this machine.
pub fn is_loopback(uri: &Uri) -> bool {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

/// Reads the URL of a proxy.
fn parse(name: &str, value: &str) -> Result<Intercept, ProxyError> {
    // Some desktops write `socks`, which the matcher does not know. In `DOMAIN\user`, a backslash would begin the path.
    let value = value.replacen("socks://", "socks5://", 1).replace('\\', "%5C");
    let url = Url::parse(&if value.contains("://") { value } else { format!("http://{value}") }).ok();
    let url = url.filter(|url| matches!(url.path(), "" | "/") && url.query().or(url.fragment()).is_none());
    let intercept =
        |url: Url| Matcher::builder().all(url.as_str()).build_strict().ok()?.intercept(&Uri::from_static("https://a"));
    url.and_then(intercept).ok_or_else(|| ProxyError(name.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose(variables: &[(&str, &str)], url: &'static str) -> Result<Option<String>, ProxyError> {
        let find =
            |name: &str| variables.iter().find(|(other, _)| *other == name).map(|(_, value)| (*value).to_owned());
        Ok(Proxies::read(find).choose(&Uri::from_static(url))?.map(|proxy| proxy.uri().to_string()))
    }

    #[test]
    fn variables_are_read_as_people_write_them() {
        for variables in [
            &[("HTTPS_PROXY", "proxy:3128")][..],
            &[("HTTPS_PROXY", ""), ("https_proxy", " http://proxy:3128/ ")],
            &[("all_proxy", "http://me:p@ss word@proxy:3128")],
            &[("HTTPS_PROXY", "proxy:3128"), ("ALL_PROXY", "socks://other:1080"), ("REQUEST_METHOD", "GET")],
            &[("https_proxy", "proxy:3128"), ("http_proxy", "htp://other"), ("ALL_PROXY", "htp://other")],
            &[("https_proxy", "proxy:3128"), ("no_proxy", "localhost,*")],
        ] {
            assert_eq!(
                choose(variables, "https://a.example/").unwrap().unwrap(),
                "http://proxy:3128/",
                "{variables:?}"
            );
        }
    }

    #[test]
    fn loopback_exceptions_and_a_visitors_header_get_no_proxy() {
        for (variable, url) in [
            (("NO_PROXY", ""), "http://127.0.0.1:7604/"),
            (("no_proxy", "*"), "http://192.0.2.1/"),
            (("NO_PROXY", "192.0.2.0/24"), "http://192.0.2.1/"),
            (("REQUEST_METHOD", "GET"), "http://a.example/"),
        ] {
            assert_eq!(choose(&[("HTTP_PROXY", "proxy:3128"), variable], url).unwrap(), None, "{variable:?}");
        }
    }

    #[test]
    fn the_exceptions_of_both_variables_count_and_need_no_valid_proxy() {
        for proxy in ["proxy:3128", "htp://proxy"] {
            let variables = [("HTTPS_PROXY", proxy), ("NO_PROXY", "a.example"), ("no_proxy", "b.example, c.example")];
            for url in ["https://a.example/", "https://www.c.example/", "https://localhost/"] {
                assert_eq!(choose(&variables, url).unwrap(), None, "{url}");
            }
        }
    }

    #[test]
    fn a_windows_login_keeps_its_backslash() {
        let proxy = parse("https_proxy", r"http://CORP\bob:secret@proxy:3128").unwrap();
        assert_eq!(proxy.uri(), "http://proxy:3128/");
        assert_eq!(proxy.basic_auth().unwrap(), "Basic Q09SUFxib2I6c2VjcmV0");
    }

    #[test]
    fn a_malformed_proxy_is_refused_without_quoting_it() {
        for value in ["http://me:p@secret#x@proxy:3128", "http://secret:1234/x@proxy", "htp://me:secret@proxy"] {
            let message = choose(&[("HTTPS_PROXY", value)], "https://a.example/").unwrap_err().to_string();
            assert!(message.starts_with("HTTPS_PROXY is not") && !message.contains("secret"), "{message}");
        }
    }
}
