//! How `series publish` treats a feed, and what it tells a scheduler.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    process::Command,
    sync::mpsc::{self, Receiver},
    thread,
};

use flate2::{Compression, write::GzEncoder};

use super::Sandbox;

const KEY: &str = "Zq7Xk29fWm41Tb";
const LIST: &[u8] = b"a.example\nb.example\n";
/// Flags that end the command once it has read and counted the whole file, without and with hashing.
const COUNT: &str = "--pairs 0";
const COUNT_HASHED: &str = "--keys host --value-type u64";

/// A web server that sends its responses in turn, and then begins again.
struct Feed {
    url: String,
    requests: Receiver<String>,
}

impl Feed {
    fn start(responses: Vec<Vec<u8>>) -> Self {
        let (server, (sender, requests)) = (TcpListener::bind("127.0.0.1:0").expect("a free port"), mpsc::channel());
        let url = format!("http://{}/downloads/{KEY}/recent", server.local_addr().expect("it is bound"));
        thread::spawn(move || {
            for (mut stream, response) in server.incoming().map_while(Result::ok).zip(responses.iter().cycle()) {
                let head = BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
                sender.send(head.collect()).ok();
                stream.write_all(response).ok();
            }
        });
        Self { url, requests }
    }

    /// The exit code and the log of a job that reads this feed. Checks its report, and that the key stays secret.
    fn job(&self, flags: &str) -> (i32, String) {
        let sandbox = Sandbox::new();
        fs::write(sandbox.folder.path().join("url"), &self.url).expect("a file");
        let arguments = format!("series publish s --from-url-file url --debug {flags}");
        let output = sandbox.run(&[("SILHOUETTECTL_JOB_REPORT", "report")], &arguments);
        let log = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
        let report = fs::read_to_string(sandbox.folder.path().join("report")).expect("a report");
        let messages = log.lines().filter(|line| line.starts_with("warning: ") || line.starts_with("error: "));
        let is_for_programs = |line: &&str| line.starts_with("reason: ") || line.starts_with("pause: ");
        assert!(report.lines().filter(|line| !is_for_programs(line)).eq(messages), "{report} differs from {log}");
        assert!(!log.to_lowercase().contains(&KEY[..8].to_lowercase()), "{log}");
        (output.status.code().expect("it has exited"), log)
    }
}

fn response(status_and_headers: &str, body: &[u8]) -> Vec<u8> {
    let head = format!("HTTP/1.1 {status_and_headers}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n", body.len());
    [head.as_bytes(), body].concat()
}

fn encoded(body: &[u8]) -> Vec<u8> {
    response("200 OK\r\nContent-Encoding: gzip", body)
}

fn gzipped(content: &[u8]) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::best());
    packed.write_all(content).expect("in memory");
    packed.finish().expect("in memory")
}

#[test]
fn short_pauses_are_waited_out() {
    let by_date = "503 Busy\r\nDate: Fri, 01 Jan 2100 12:00:00 GMT\r\nRetry-After: Fri, 01 Jan 2100 12:00:02 GMT";
    let feed =
        Feed::start(vec![response("429 No\r\nRetry-After: 1", b""), response(by_date, b""), response("200 OK", LIST)]);
    let (_, log) = feed.job(COUNT);
    assert!(["waiting 1s", "waiting 2s", ": 2 keys"].iter().all(|part| log.contains(part)), "{log}");
}

#[test]
fn a_feed_that_refuses_is_left_alone_and_only_a_job_gets_exit_code_7() {
    for (status, requests, expected, message) in [
        ("429 No\r\nRetry-After: 3600", 1, 7, "a pause of 1h"),
        ("429 No\r\nRetry-After: 100", 1, 7, "a pause of 1m 40s"),
        ("503 No\r\nRetry-After: Fri, 01 Jan 2100 12:00:00 GMT", 1, 7, "a pause of"),
        ("429 No\r\nRetry-After: 0", 3, 7, "a pause of 1s"),
        ("429 No", 1, 7, "less often"),
        ("403 No\r\nRetry-After: 1", 1, 7, "check the credentials"),
        ("404 No", 1, 7, "check the URL"),
        ("200 OK", 1, 7, "an HTML page"),
    ] {
        let feed = Feed::start(vec![response(status, b"<!doctype html>\n")]);
        let (code, log) = feed.job("--download-timeout 90s");
        assert_eq!((code, feed.requests.try_iter().count()), (expected, requests), "{status}: {log}");
        assert!(log.contains(message), "{log}");
        Sandbox::new().usage_error(&[], &format!("series publish s --from {} --download-timeout 90s", feed.url));
    }
}

#[test]
fn a_job_repeats_only_the_request_that_has_failed() {
    let healthy = Feed::start(vec![response("200 OK", LIST)]);
    // The first connection is closed without an answer.
    let recovering = Feed::start(vec![Vec::new(), response("200 OK", LIST)]);
    let (_, log) = healthy.job(&format!("--from {} {COUNT_HASHED}", recovering.url));
    assert_eq!([healthy, recovering].map(|feed| feed.requests.try_iter().count()), [1, 2], "{log}");
    assert!(log.contains("again in 10s") && log.contains("no values were read"), "{log}");
}

#[test]
fn a_job_that_has_retried_in_vain_gets_exit_code_7_and_other_runs_do_not_retry() {
    let feed = Feed::start(vec![response("502 No", b"")]);
    for (time_limit, requests, expected, message) in [("10s", 1, 2, "502"), ("30s", 2, 7, "after 2 attempts")] {
        let (code, log) = feed.job(&format!("--download-timeout {time_limit}"));
        assert_eq!((code, feed.requests.try_iter().count()), (expected, requests), "{log}");
        assert!(log.contains(message), "{log}");
    }
    let error = Sandbox::new().usage_error(&[], &format!("series publish s --from {}", feed.url));
    assert!(error.contains("repeat the command later") && feed.requests.try_iter().count() == 1, "{error}");
}

#[test]
fn gzip_is_requested_and_undone_before_the_file_is_read() {
    let list = (0..20_000).flat_map(|number| format!("s{number}.example\n").into_bytes()).collect::<Vec<_>>();
    let (packed, in_two_parts) = (gzipped(&list), [gzipped(&list[..999]), gzipped(&list[999..])].concat());
    for body in [&packed, &gzipped(&packed), &in_two_parts, &list] {
        let feed = Feed::start(vec![encoded(body)]);
        for flags in [COUNT, COUNT_HASHED] {
            let (_, log) = feed.job(flags);
            assert!(log.contains(": 20000 "), "{log}");
            assert!(feed.requests.try_recv().expect("a request").contains("accept-encoding: gzip"));
        }
    }
    let (_, log) = Feed::start(vec![encoded(&packed)]).job(&format!("{COUNT} --format tsv"));
    assert!(log.contains(": 20000 keys"), "{log}");
    for length in [5, packed.len() / 2, packed.len() - 1] {
        let (code, log) = Feed::start(vec![encoded(&packed[..length])]).job(COUNT_HASHED);
        assert!(code == 2 && log.contains("cut off"), "{log}");
    }
}

#[test]
fn a_download_that_unpacks_to_more_than_the_bound_is_refused() {
    let packed = gzipped(&LIST.repeat(50_000));
    assert!(packed.len() < 10_000);
    for sent in [response("200 OK", &packed), encoded(&packed), encoded(&gzipped(&packed))] {
        let feed = Feed::start(vec![sent]);
        for flags in ["--max-download-size 100KiB", "--max-download-size 100KiB --keys host"] {
            let (code, log) = feed.job(flags);
            assert!(code == 7 && log.contains("larger than 100.00 KiB"), "{log}");
        }
    }
}

#[test]
fn archives_are_refused_with_the_advice_to_unpack_them() {
    let sandbox = Sandbox::new();
    let folder = sandbox.folder.path();
    fs::write(folder.join("list.txt"), LIST.repeat(10)).expect("a file");
    let tar = |format| {
        let made = Command::new("tar").current_dir(folder).args(["--format", format, "-cf", "-", "list.txt"]).output();
        made.expect("tar runs").stdout
    };
    let (compressed, zip) = (gzipped(&tar("ustar")), b"PK\x03\x04\xff\0".to_vec());
    for archive in [tar("ustar"), tar("pax"), tar("v7"), compressed, zip] {
        fs::write(folder.join("archive"), &archive).expect("a file");
        let feed = Feed::start(vec![response("200 OK", &archive)]);
        for flags in [COUNT, COUNT_HASHED, "--keys text"] {
            let error = sandbox.usage_error(&[], &format!("series publish s --from archive {flags}"));
            assert!(error.contains("unpack it"), "{flags}: {error}");
            let (code, log) = feed.job(flags);
            assert!(code == 7 && log.contains("unpack it"), "{flags}: {log}");
        }
    }
}

#[test]
fn a_key_that_the_feed_repeats_is_hidden_also_if_it_came_with_a_redirect() {
    for (body, flags, message) in [
        (format!("Access denied for {KEY}"), COUNT_HASHED, "check that the download succeeded"),
        (format!("{KEY}.example\nb.example\nfor {KEY}!\n"), COUNT_HASHED, "warning: "),
        (format!("id,domain,{KEY}\n1,a.example,x\n2,b.example,y\n3,c.example,z\n"), COUNT, "--column domain"),
    ] {
        let feed = Feed::start(vec![response("200 OK", body.as_bytes())]);
        let mut entrance = Feed::start(vec![response(&format!("302 Found\r\nLocation: {}", feed.url), b"")]);
        entrance.url = entrance.url.replace(KEY, "public");
        for (_, log) in [feed.job(flags), entrance.job(flags)] {
            assert!(log.contains(message) && log.contains("********"), "{log}");
        }
    }
}

#[test]
fn a_url_file_is_read_however_it_was_saved_and_is_never_quoted() {
    let (sandbox, Feed { url, requests }) = (Sandbox::new(), Feed::start(vec![response("200 OK", LIST)]));
    let utf16 = |text: String| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
    for (content, message) in [
        (format!("\u{feff}\r\n# Our feed\r\n  {url} \r\n\r\n").into(), ": 2 keys"),
        (utf16(format!("\u{feff}{url}\r\n")), ": 2 keys"),
        (utf16(url.clone()), "UTF-16 with a byte-order mark"),
        ("\n".into(), "there is no URL"),
        (format!("{url}\n{url}\n").into(), "on one line"),
        (format!("\"{url}\"").into(), "without quotes"),
        (format!("{url} # ours").into(), "only the URL"),
        (format!("URL={url}").into(), "only the URL"),
        (KEY.into(), "not an http or https URL"),
        ([url.as_bytes(), b"\xe4\n"].concat(), "save the file as UTF-8"),
    ] {
        fs::write(sandbox.folder.path().join("url"), content).expect("a file");
        let error = sandbox.usage_error(&[], &format!("series publish s --from-url-file url {COUNT}"));
        assert!(error.contains(message) && !error.contains(KEY), "{error}");
        assert!(requests.try_iter().all(|head| head.contains(&format!("/{KEY}/recent HTTP"))));
    }
    let error = sandbox.usage_error(&[], &format!("series publish s --from-url-file {url}"));
    assert!(error.contains("or use --from") && !error.contains(KEY), "{error}");
}
