//! Reads the variables that name forward proxies. Pure.

use http::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use url::Url;

use crate::{Error, network::address::is_loopback};

/// Which URLs are reached through which proxy.
#[derive(Debug)]
pub(super) struct Proxies(Matcher);

impl Proxies {
    /// `Matcher::from_env` would silently bypass a malformed proxy, or take a part of its password for its host.
    pub(super) fn read(environment: impl Fn(&str) -> Option<String>) -> Result<Self, Error> {
        // In a CGI program, HTTP_PROXY comes from a header of the visitor's request.
        let is_trusted = |name: &str| name != "HTTP_PROXY" || environment("REQUEST_METHOD").is_none();
        let get = |name: &str| environment(name).filter(|value| !value.trim().is_empty() && is_trusted(name));
        let variable = |name: &str| get(name).or_else(|| get(&name.to_lowercase()));
        let exceptions = variable("NO_PROXY").unwrap_or_default();
        if exceptions.trim() == "*" {
            return Ok(Self(Matcher::builder().build()));
        }
        let proxy = |name| variable(name).map_or(Ok(String::new()), |value| normalise(name, value.trim()));
        let matcher =
            Matcher::builder().all(proxy("ALL_PROXY")?).http(proxy("HTTP_PROXY")?).https(proxy("HTTPS_PROXY")?);
        Ok(Self(matcher.no(exceptions).build()))
    }

    /// The proxy for a URL. Loopback has none: there it would mean the proxy's machine, and tokens are sent in plaintext.
    pub(super) fn choose(&self, uri: &Uri) -> Option<Intercept> {
        self.0.intercept(uri).filter(|_| !is_loopback(uri))
    }
}

/// The URL of a proxy. The error does not quote the value, which may have a password.
fn normalise(name: &str, value: &str) -> Result<String, Error> {
    // Some desktops write `socks`, which the matcher does not know.
    let value = value.replacen("socks://", "socks5://", 1);
    let url = Url::parse(&if value.contains("://") { value } else { format!("http://{value}") }).ok();
    let url = url.filter(|url| matches!(url.path(), "" | "/") && url.query().or(url.fragment()).is_none());
    let is_understood =
        |url: &String| Matcher::builder().all(url).build().intercept(&Uri::from_static("https://a")).is_some();
    url.map(String::from).filter(is_understood).ok_or_else(|| {
        Error::InvalidArgument(format!(
            "{name} is not the URL of a proxy, such as http://USER:PASSWORD@HOST:PORT; write special characters of a \
             password with percent signs, such as %23 for #"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose(variables: &[(&str, &str)], url: &'static str) -> Result<Option<String>, Error> {
        let find =
            |name: &str| variables.iter().find(|(other, _)| *other == name).map(|(_, value)| (*value).to_owned());
        Ok(Proxies::read(find)?.choose(&Uri::from_static(url)).map(|proxy| proxy.uri().to_string()))
    }

    #[test]
    fn variables_are_read_as_people_write_them() {
        for variables in [
            &[("HTTPS_PROXY", "proxy:3128")][..],
            &[("HTTPS_PROXY", ""), ("https_proxy", " http://proxy:3128/ ")],
            &[("all_proxy", "http://me:p@ss word@proxy:3128")],
            &[("HTTPS_PROXY", "proxy:3128"), ("ALL_PROXY", "socks://other:1080"), ("REQUEST_METHOD", "GET")],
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
    fn a_malformed_proxy_is_refused_without_quoting_it() {
        for value in ["http://me:p@secret#x@proxy:3128", "http://secret:1234/x@proxy", "htp://me:secret@proxy"] {
            let message = choose(&[("HTTPS_PROXY", value)], "https://a.example/").unwrap_err().to_string();
            assert!(message.starts_with("HTTPS_PROXY is not") && !message.contains("secret"), "{message}");
        }
    }
}
