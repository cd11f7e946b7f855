//! `silhouettectl series publish --from URL`, against web servers on loopback.

use std::{fs, future::pending, sync::Arc};

use anyhow::{Result, ensure};
use parking_lot::Mutex;
use serde_json::json;
use silhouette_harness::control::Outcome;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpSocket},
    task::JoinSet,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{ServerConfig, crypto::aws_lc_rs, pki_types::PrivatePkcs8KeyDer},
};

use super::hashed_lists::{ERROR_PAGE, Publisher, domains, refused};

/// Every credential begins with this word.
const SECRET: &str = "confidential";
const HEADERS: &str = "X-Feed-Key: confidential-header\r\n";
/// `reader:confidential-password` in base64.
const BASIC: &str = "cmVhZGVyOmNvbmZpZGVudGlhbC1wYXNzd29yZA==";
/// Ends a response after which the server keeps the connection open, and sends nothing more.
const SILENCE: &str = "<silence>";

/// For each part of a request's first line, the response to such requests.
type Routes = Vec<(&'static str, String)>;

/// A web server that sends fixed bytes, and serves until it is dropped.
struct Site {
    origin: String,
    routes: Arc<Mutex<Routes>>,
    /// The heads of all requests so far.
    requests: Arc<Mutex<Vec<String>>>,
    _serving: JoinSet<()>,
}

impl Site {
    async fn start(tls: Option<TlsAcceptor>) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let origin = format!("{}://{}", if tls.is_some() { "https" } else { "http" }, listener.local_addr()?);
        let (routes, requests, mut serving) = (Arc::default(), Arc::default(), JoinSet::new());
        let shared = (Arc::clone(&routes), Arc::clone(&requests));
        serving.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                let (tls, (routes, requests)) = (tls.clone(), shared.clone());
                connections.spawn(async move {
                    match tls {
                        Some(tls) => serve(tls.accept(stream).await?, &routes, &requests).await,
                        None => serve(stream, &routes, &requests).await,
                    }
                });
            }
        });
        Ok(Self { origin, routes, requests, _serving: serving })
    }

    /// Sets the response for a path. Returns its URL, with credentials.
    fn route(&self, path: &'static str, response: String) -> String {
        self.routes.lock().push((path, response));
        format!("{}{path}?key={SECRET}-query", self.origin.replace("://", &format!("://reader:{SECRET}-password@")))
    }

    /// For each request since the last call: whether it had the header, the password, and anything of the query.
    fn take_credentials(&self) -> Vec<[bool; 3]> {
        let has = |head: String| ["confidential-header", BASIC, "confidential-query"].map(|part| head.contains(part));
        self.requests.lock().drain(..).map(has).collect()
    }
}

async fn serve(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    routes: &Mutex<Routes>,
    requests: &Mutex<Vec<String>>,
) -> Result<()> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head).await? > 0 {}
    let first_line = head.lines().next().unwrap_or_default();
    let routed = routes.lock().iter().find(|(path, _)| first_line.contains(path)).map(|(_, sent)| sent.clone());
    let sent = routed.unwrap_or_else(|| response("404 Not Found", ""));
    requests.lock().push(head);
    stream.write_all(sent.trim_end_matches(SILENCE).as_bytes()).await?;
    if sent.ends_with(SILENCE) {
        pending::<()>().await;
    }
    Ok(stream.shutdown().await?)
}

fn response(status: &str, body: &str) -> String {
    format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

fn redirect(location: &str) -> String {
    response(&format!("302 Found\r\nLocation: {location}"), "")
}

/// The beginning of a chunked response, without the empty chunk that ends it.
fn first_chunk(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{:x}\r\n{body}\r\n", body.len())
}

/// Publishes from a URL with the header, and checks that no output has a credential.
async fn download(publisher: &Publisher, url: &str, flags: &str) -> Result<Outcome> {
    let headers = publisher.file("headers.txt", HEADERS)?;
    let outcome =
        publisher.run(&format!("publish list --from {url} --http-header-file {headers} --debug {flags}")).await?;
    let output = format!("{}{}", outcome.stdout, outcome.stderr);
    ensure!(!output.contains(SECRET) && !output.contains(&BASIC[..12]), "a credential was printed: {outcome:?}");
    Ok(outcome)
}

#[tokio::test(flavor = "multi_thread")]
async fn credentials_follow_redirects_only_within_their_origin() -> Result<()> {
    let (publisher, feed, storage) = (Publisher::new().await?, Site::start(None).await?, Site::start(None).await?);
    let url = feed.route("/latest", redirect(&format!("{}/today", feed.origin)));
    feed.route("/today", redirect(&format!("{}/stored", storage.origin)));
    storage.route("/stored", redirect(&format!("{}/chosen", feed.origin)));
    feed.route("/chosen", format!("{}0\r\n\r\n", first_chunk("0.0.0.0 ads.example")));
    download(&publisher, &url, "--keys domain").await?.succeeded()?;
    ensure!(publisher.get("matched", "www.ads.example").await? == json!(["ads.example"]));
    let (at_feed, at_storage) = (feed.take_credentials(), storage.take_credentials());
    ensure!(at_feed == [[true; 3], [true, true, false], [false; 3]], "{at_feed:?}");
    ensure!(at_storage == [[false; 3]], "{at_storage:?}");

    storage.route("/private", response("401 Unauthorized", ""));
    let url = feed.route("/moved", redirect(&format!("{}/private?signature={SECRET}", storage.origin)));
    refused(&download(&publisher, &url, "--keys domain").await?, 2, &["401", &storage.origin, "final URL"])?;
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_warning_about_a_costly_entry_hides_a_credential_that_the_feed_repeats() -> Result<()> {
    let (publisher, feed) = (Publisher::new().await?, Site::start(None).await?);
    let (rows, flags) = (domains(0..2_000).replace('\n', ",x\n"), "--keys text --column 1,2");
    publisher.publish(&rows, flags).await?.succeeded()?;
    let url = feed.route("/feed", response("200 OK", &format!("{rows}{SECRET}-header,{}\n", "v".repeat(60_000))));
    let planned = download(&publisher, &url, &format!("{flags} --dry-run")).await?;
    ensure!(planned.stderr.contains("the largest entry is ********"), "{planned:?}");
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn headers_go_only_to_their_own_source_and_a_failed_source_is_named_by_its_number() -> Result<()> {
    let (publisher, feed, other) = (Publisher::new().await?, Site::start(None).await?, Site::start(None).await?);
    let first = feed.route("/first", response("200 OK", &domains(0..9)));
    let second = other.route("/second", response("200 OK", &domains(9..19)));
    download(&publisher, &first, &format!("--from {second} --keys domain")).await?.succeeded()?;
    ensure!((feed.take_credentials(), other.take_credentials()) == (vec![[true; 3]], vec![[false, true, true]]));

    let [missing, page, empty] =
        [("/missing", "404 Not Found", ""), ("/page", "200 OK", ERROR_PAGE), ("/empty", "200 OK", "")]
            .map(|(path, status, body)| feed.route(path, response(status, body)));
    for (flags, parts) in [
        (format!("--from {missing}"), ["source 2: cannot download", "404"]),
        (format!("--from {second} --from {page}"), ["source 3 (http://127.0.0.1", "HTML"]),
        (format!("--allow {empty}"), ["allowlist 1 (http://127.0.0.1", "is empty"]),
    ] {
        refused(&download(&publisher, &first, &format!("{flags} --keys domain")).await?, 2, &parts)?;
    }
    ensure!(publisher.get("roundId", "s18.example --expect=").await? == json!(["list/1"]));
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_feed_is_told_where_its_headers_went() -> Result<()> {
    let (publisher, feed, other) = (Publisher::new().await?, Site::start(None).await?, Site::start(None).await?);
    let url = feed.route("/feed", response("401 Unauthorized", ""));
    let allowlist = other.route("/allow", response("200 OK", "allowed.example\n"));
    let recipient = format!("goes to allowlist 1 ({})", other.origin);
    let misplaced = download(&publisher, &format!("{url} --allow {allowlist}"), "--keys domain").await?;
    refused(&misplaced, 2, &["401", &recipient, "revoke"])?;
    let in_place = download(&publisher, &url, &format!("--allow {allowlist} --keys domain")).await?;
    ensure!(in_place.stderr.contains("401") && !in_place.stderr.contains("revoke"), "{in_place:?}");
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typo_shows_no_credential_and_a_credential_among_the_values_gets_a_warning() -> Result<()> {
    let (publisher, feed) = (Publisher::new().await?, Site::start(None).await?);
    let rows = format!("a.example,phishing,see {SECRET}-header\nb.example,malware,nothing\n");
    let url = feed.route("/feed.csv", response("200 OK", &rows));
    for flags in [
        format!("--from {}", url.trim_start_matches("http://")),
        format!("--from {url} {url}"),
        format!("--from {url} --http-header-file X-Feed-Key:{SECRET}"),
    ] {
        let outcome = publisher.run(&format!("publish list --keys domain {flags}")).await?;
        ensure!(outcome.code == 2 && !outcome.stderr.contains(SECRET), "{outcome:?}");
    }

    let pairs = feed.route("/pairs.tsv", response("200 OK", &format!("a\t{SECRET}-query\n")));
    for (url, flags, is_leaked) in
        [(&url, "--keys domain --column 1,2 ", false), (&url, "--keys domain --column 1,3 ", true), (&pairs, "", true)]
    {
        let outcome = download(&publisher, url, &format!("{flags}--dry-run")).await?;
        ensure!(outcome.code == 0 && outcome.stderr.contains("repeats a credential") == is_leaked, "{outcome:?}");
    }
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_feed_is_downloaded_with_the_proxy_settings_that_curl_accepts() -> Result<()> {
    let (mut publisher, feed, proxy) = (Publisher::new().await?, Site::start(None).await?, Site::start(None).await?);
    let url = feed.route("/list", response("200 OK", "direct.example\n"));
    proxy.route("/list", response("200 OK", "proxied.example\n"));
    let (plain, with_login) = (publisher.control.clone(), proxy.origin.replace("://", r"://CORP\bob:secret@"));
    for (http_proxy, exceptions, expected) in [
        (&*with_login, "localhost,*", "proxied.example"),
        ("htp://malformed", "127.0.0.1", "direct.example"),
        ("htp://malformed", "localhost", "HTTP_PROXY is not the URL of a proxy"),
    ] {
        let control = plain.clone().with_variable("HTTP_PROXY", http_proxy).with_variable("no_proxy", exceptions);
        publisher.control = control.with_variable("NO_PROXY", "intranet.example");
        let outcome = download(&publisher, &url, "--keys domain --dry-run").await?;
        ensure!(outcome.stderr.contains(expected), "{outcome:?}");
    }
    // `CORP\bob:secret` in base64.
    ensure!(proxy.requests.lock().concat().contains("Basic Q09SUFxib2I6c2VjcmV0"), "the proxy got no login");
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_final_chunked_coding_marks_the_end_of_a_download() -> Result<()> {
    let (publisher, feed) = (Publisher::new().await?, Site::start(None).await?);
    for (path, codings) in [("/identity", "identity"), ("/first", "chunked, identity")] {
        let cut = format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: {codings}\r\n\r\ns0.example\ns1.exa");
        refused(&download(&publisher, &feed.route(path, cut), "--keys domain").await?, 2, &["cut off after"])?;
    }
    let whole = first_chunk("s0.example\ns1.example").replace("chunked", "identity, Chunked") + "0\r\n\r\n";
    download(&publisher, &feed.route("/last", whole), "--keys domain").await?.succeeded()?;
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_cut_or_oversized_download_leaves_the_old_list_in_service() -> Result<()> {
    let (publisher, feed, list) = (Publisher::new().await?, Site::start(None).await?, domains(0..100));
    let whole = response("200 OK", &list);
    download(&publisher, &feed.route("/good", whole.clone()), "--keys domain").await?.succeeded()?;
    let cut = &whole[..whole.len() - "s99.example\n".len()];
    let echo = format!("Access denied for {SECRET}-header, {SECRET}-query and {BASIC}");
    let failures = [
        ("/missing", response("404 Not Found", &list), "", "404 Not Found; check the URL"),
        ("/broken", response(&format!("503 {SECRET}"), &list), "", "503 Service Unavailable"),
        ("/partial", response("206 Partial Content", &list), "", "206 Partial Content"),
        ("/page", response("200 OK", ERROR_PAGE), "", "HTML"),
        ("/echo", response("200 OK", &echo), "", "Access denied for ****"),
        ("/loop", redirect("/loop"), "", "redirects too often"),
        ("/scheme", redirect("file:///list.txt"), "", "redirects to an invalid URL"),
        ("/closed", String::new(), "", "connection closed"),
        ("/short", cut.to_owned(), "", "cut off after"),
        ("/chunk", first_chunk(&list), "", "cut off after"),
        ("/unframed", "HTTP/1.0 200 OK\r\n\r\ns0.example\ns1.exa".to_owned(), "", "cut off after"),
        ("/large", whole.clone(), "--max-download-size 1000", "raise --max-download-size"),
        ("/endless", first_chunk(&list) + SILENCE, "--max-download-size 1000", "raise --max-download-size"),
        ("/mute", SILENCE.to_owned(), "--timeout 200ms", "raise --timeout"),
        ("/stalled", format!("{cut}{SILENCE}"), "--timeout 200ms", "raise --timeout"),
        ("/slow", format!("{cut}{SILENCE}"), "--download-timeout 200ms", "raise --download-timeout"),
    ];
    for (path, sent, flags, message) in failures {
        let outcome = download(&publisher, &feed.route(path, sent), &format!("--keys domain {flags}")).await?;
        refused(&outcome, 2, &[&feed.origin, message])?;
    }
    // A download is read as it arrives, so a fault is found long before its end.
    let endless = feed.route("/line", first_chunk(&"a".repeat(3 << 20)) + SILENCE);
    refused(&download(&publisher, &endless, "--keys domain").await?, 2, &["line 1 is longer than 1 MiB"])?;
    let rows = "1,a.example,x\n2,b.example,y\n3,c.example,z\n";
    let table = feed.route("/table", response("200 OK", &format!("id,domain,{SECRET}-header\n{rows}")));
    refused(&download(&publisher, &table, "").await?, 2, &["--column domain", "****"])?;
    // Bound, so that no other test gets the port, but not listening.
    let unreachable = TcpSocket::new_v4()?;
    unreachable.bind("127.0.0.1:0".parse()?)?;
    let url = format!("http://{}/{SECRET}/list.txt", unreachable.local_addr()?);
    refused(&download(&publisher, &url, "--keys domain").await?, 2, &["refused"])?;
    ensure!(publisher.get("roundId", "s99.example --expect=").await? == json!(["list/1"]));
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_without_keys_is_downloaded_through_the_proxy_and_read_as_its_name_implies() -> Result<()> {
    let (mut publisher, feed, proxy) = (Publisher::new().await?, Site::start(None).await?, Site::start(None).await?);
    publisher.control = publisher.control.with_variable("HTTP_PROXY", &proxy.origin);
    let url = feed.route("/names.csv", response("500 Internal Server Error", ""));
    proxy.route("/names.csv", response("200 OK", "\"Surname, Given\"\nOther\n"));
    let published = download(&publisher, &url, "").await?;
    ensure!(published.code == 0 && published.stderr.contains(&format!("{}: 2 keys", feed.origin)), "{published:?}");
    ensure!(feed.take_credentials().is_empty(), "the proxy was bypassed");
    publisher.control.run(&["series", "get", "list", "Surname, Given", "--expect="]).await?.succeeded()?;
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(target_os = "macos", ignore = "macOS takes its authorities from the keychain")]
async fn https_needs_a_trusted_certificate_and_is_never_left_for_http() -> Result<()> {
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
    let key = PrivatePkcs8KeyDer::from(own.signing_key.serialize_der());
    let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![own.cert.der().clone()], key.into())?;
    let (mut publisher, plain) = (Publisher::new().await?, Site::start(None).await?);
    let feed = Site::start(Some(Arc::new(config).into())).await?;
    let url = feed.route("/list", response("200 OK", "ads.example\n"));
    refused(&download(&publisher, &url, "--keys host").await?, 2, &["certificate", "SSL_CERT_FILE"])?;
    ensure!(feed.take_credentials().is_empty(), "an unknown server got the request");

    publisher.control =
        publisher.control.clone().with_variable("SSL_CERT_FILE", publisher.file("ca.crt", &own.cert.pem())?);
    download(&publisher, &url, "--keys host").await?.succeeded()?;
    let url = feed.route("/insecure", redirect(&plain.origin));
    refused(&download(&publisher, &url, "--keys host").await?, 2, &["from https to http"])?;
    ensure!(plain.take_credentials().is_empty(), "the redirect was followed");
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_reports_the_warnings_of_a_published_list_and_is_not_retried_for_a_halved_one() -> Result<()> {
    let (publisher, feed) = (Publisher::new().await?, Site::start(None).await?);
    let report = publisher.file("report", "")?;
    let flags = format!("--keys domain --job-report {report}");
    let whole = feed.route("/whole", response("200 OK", &format!("{}not a name\n", domains(0..3_000))));
    download(&publisher, &whole, &flags).await?.succeeded()?;
    let written = fs::read_to_string(&report)?;
    ensure!(written.starts_with("warning: ") && written.contains("line 3001"), "{written}");

    let halved = feed.route("/halved", response("200 OK", &domains(0..1_000)));
    refused(&download(&publisher, &halved, &flags).await?, 7, &["LIST_TOO_SHORT"])?;
    let written = fs::read_to_string(&report)?;
    ensure!(
        written.starts_with("reason: LIST_TOO_SHORT\nerror: ") && written.ends_with("[LIST_TOO_SHORT]\n"),
        "{written}"
    );

    let unreported = download(&publisher, &whole, &format!("{flags}/below")).await?;
    ensure!(unreported.code == 0 && unreported.stderr.contains("cannot write the job report"), "{unreported:?}");
    publisher.cluster.passed();
    Ok(())
}
