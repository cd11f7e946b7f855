//! Input that cannot fit is refused with its limit, before it has filled the memory.

use std::{fs::File, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{
    binaries::binary, cluster::Cluster, command::output, configuration::Configuration, control::Outcome, needs,
    needs::Need,
};

use super::{REFUSED, USAGE};

/// Runs a line of the shell in `folder`. Each of its programs may allocate this many MiB.
async fn run_within(mebibytes: u64, folder: &Path, endpoint: &str, line: &str) -> Result<Outcome> {
    let programs = binary("silhouettectl")?.parent().context("it is in a folder")?.to_owned();
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &format!("ulimit -d {} && {line}", mebibytes << 10)]).current_dir(folder).env_clear();
    shell.env("PATH", format!("{}:/usr/bin:/bin", programs.display())).env("SILHOUETTECTL_ENDPOINTS", endpoint);
    // The stacks of threads count too.
    shell.env("TOKIO_WORKER_THREADS", "1");
    Outcome::of(&output(shell, "").await?)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_command_refuses_a_huge_file_or_an_endless_pipe_and_names_its_limit() -> Result<()> {
    const OF_MEMORY: &str = "limit of 80 MiB, which is half of the memory";
    const OF_SETTINGS: &str = "limit of 64 MiB for tokens";
    const OF_LINES: &str = "line 1 exceeds the limit of 16 MiB";
    needs!(Need::Linux, Need::Program("gzip"));
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (folder, endpoint) = (cluster.folder(), cluster.node(0).addresses().client.to_string());
    File::create(folder.join("huge"))?.set_len(4_000_000_000)?;
    std::fs::write(folder.join("commas.csv"), ",".repeat(1_000_000) + "a\n")?;
    let preparation = "head -c 1M /dev/zero | gzip >1.gz && for i in $(seq 300); do cat 1.gz; done >bomb.gz && \
                       printf 'a b\\n' >edges && printf 'a\\nb\\n' >vertices && \
                       silhouettectl round start started --workers 1 && \
                       silhouettectl series keygen key >/dev/null && silhouettectl certificates create node-1";
    run_within(160, folder, &endpoint, preparation).await?.succeeded()?;
    for (line, expected) in [
        ("silhouettectl round publish r --worker w --from huge", OF_MEMORY),
        ("silhouettectl round publish r --worker w --from /dev/zero", OF_LINES),
        ("yes '[' | tr -d '\\n' | silhouettectl round publish r --worker w --from -", "series publish --keys"),
        ("silhouettectl round publish started --worker w --from commas.csv", "limit of 65536 fields"),
        ("silhouettectl series publish s --keys text --from commas.csv --column 1", "65,536 fields"),
        ("silhouette-graph degrees commas.csv --epsilon 1", "fields, which follows from the memory"),
        ("silhouettectl round publish r --worker w --from bomb.gz", OF_LINES),
        ("yes | silhouettectl round get r --from -", OF_MEMORY),
        ("silhouettectl series publish s --from huge", "add --keys"),
        ("yes | silhouettectl series publish s --from -", OF_MEMORY),
        ("yes | tr -d '\\n' | silhouettectl series publish s --keys hex --from -", "longer than 1 MiB"),
        ("silhouettectl series get s --from bomb.gz", OF_LINES),
        ("yes | silhouettectl series check s --public-key $(silhouettectl series public-key key) --from -", OF_MEMORY),
        ("silhouettectl series publish s --from-url-file /dev/zero", OF_SETTINGS),
        ("silhouettectl series publish s --from http://$SILHOUETTECTL_ENDPOINTS/ --http-header-file huge", OF_SETTINGS),
        ("silhouettectl series public-key /dev/zero", OF_SETTINGS),
        ("silhouettectl round list --cacert huge", OF_SETTINGS),
        ("silhouettectl round list --cacert certs/ca.crt --token-file /dev/zero", OF_SETTINGS),
        ("silhouettectl round list --cacert certs/ca.crt --token-file bomb.gz", OF_MEMORY),
        ("silhouette-server --print-config --config huge", OF_SETTINGS),
        ("silhouette-operator plan -f - </dev/zero", OF_SETTINGS),
        ("silhouette-graph degrees huge --epsilon 1", OF_MEMORY),
        ("silhouette-graph degrees bomb.gz --epsilon 1", OF_MEMORY),
        ("yes 'a b' | silhouette-graph part /dev/stdin --vertices vertices --own a --to part", OF_MEMORY),
        ("silhouette-graph split edges --vertices /dev/zero --workers 1 --to parts", OF_MEMORY),
    ] {
        let refused = run_within(160, folder, &endpoint, line).await?;
        ensure!(refused.code != 0 && refused.stderr.contains(expected), "{line}: {refused:?}");
    }
    cluster.passed();
    Ok(())
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn reading_stops_once_the_pairs_exceed_their_round() -> Result<()> {
        needs!(Need::Linux);
        let cluster = Cluster::of(1, Configuration::short_times()).await?;
        let endpoint = cluster.node(0).addresses().client.to_string();
        let run = async |line| run_within(1_024, cluster.folder(), &endpoint, line).await;
        run("silhouettectl round start r --workers 1 --max-pairs 1000").await?.succeeded()?;
        for (line, limit, reason) in [
            ("seq inf | sed 's/$/\\t1/' | silhouettectl round publish r --worker w --from -", "1000", "TOO_MANY_PAIRS"),
            ("seq inf | gzip -1 | silhouettectl series publish s --from -", "1048576", "ROUND_TOO_LARGE"),
        ] {
            let refused = run(line).await?;
            let says = |text: &str| refused.stderr.contains(text);
            ensure!(refused.code == REFUSED && says(&format!("limit of {limit} pairs")), "{line}: {refused:?}");
            ensure!(says("--keys") && says(reason), "{line}: {refused:?}");
        }
        // A repeated pair counts once.
        run("yes 'a\t1' | head -n 1400000 | silhouettectl round publish r --worker w --from -").await?.succeeded()?;
        cluster.passed();
        Ok(())
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn one_line_of_json_past_a_limit_is_refused_within_a_gibibyte() -> Result<()> {
        needs!(Need::Linux);
        let cluster = Cluster::of(1, Configuration::short_times()).await?;
        let endpoint = cluster.node(0).addresses().client.to_string();
        let run = async |line| run_within(1_024, cluster.folder(), &endpoint, line).await;
        let preparation = r#"silhouettectl round start r --workers 1 && silhouettectl series keygen key >public &&
            { printf '{'; seq -f '"%.0f":"1"' -s , 10000000 | tr -d '\n'; printf '}'; } >pairs.json &&
            { printf '['; seq -f '"%.0f"' -s , 8000000 | tr -d '\n'; printf ']'; } >keys.json"#;
        run(preparation).await?.succeeded()?;
        for (line, limit) in [
            ("silhouettectl round publish r --worker w --from pairs.json", "limit of 1048576 pairs"),
            ("silhouettectl round get r --from keys.json", "limit of 512 MiB"),
            ("silhouettectl series check s --public-key $(cat public) --from keys.json", "limit of 512 MiB"),
        ] {
            let refused = run(line).await?;
            ensure!([REFUSED, USAGE].contains(&refused.code) && refused.stderr.contains(limit), "{line}: {refused:?}");
        }
        cluster.passed();
        Ok(())
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_endless_list_that_stays_in_memory_is_refused_before_it_fills_it() -> Result<()> {
        needs!(Need::Linux);
        let cluster = Cluster::of(1, Configuration::short_times()).await?;
        let endpoint = cluster.node(0).addresses().client.to_string();
        // An allowlist of long keys grows much faster than a list of URLs does.
        let line = "seq -f %01000.0f inf | silhouettectl series publish s --keys text --from /dev/null --allow -";
        let refused = run_within(600, cluster.folder(), &endpoint, line).await?;
        ensure!(refused.code == USAGE && refused.stderr.contains("limit of 300 MiB"), "{refused:?}");
        cluster.passed();
        Ok(())
    }
}
