//! A party's year with `silhouette-graph`: its data changes, and its ledger always equals what the nodes have seen.

use std::fs;

use anyhow::{Result, ensure};
use silhouette_client::Mode;
use silhouette_graph::Ledger;
use silhouette_harness::binaries::Version;
use silhouette_tests::system::parties::Parties;

const PARTIES: [&str; 2] = ["north", "south"];

/// Runs a command for both parties at once; `@` stands for the party.
fn for_both(line: &str) -> [String; 2] {
    PARTIES.map(|party| line.replace('@', party))
}

async fn succeed(parties: &Parties, line: &str) -> Result<()> {
    let [north, south] = for_both(line);
    parties.succeed(&[&north, &south]).await.map(drop)
}

/// Checks that each ledger has an entry for each round of values and no other, that north's releases are what the
/// cluster has, and that the entries add up to this.
async fn ledgers_equal_what_was_published(parties: &Parties, spent: &str) -> Result<()> {
    let client = parties.cluster.client()?;
    let mut published: Vec<_> = client.list_rounds().await?.into_iter().map(|round| round.id).collect();
    published.retain(|id| !id.contains("/agreement-"));
    for party in PARTIES {
        let (_, entries) = Ledger::read(parties.path(&format!("{party}.ledger")))?;
        let charged: Vec<_> = entries.iter().map(|entry| format!("{}/{}", entry.run, entry.round)).collect();
        ensure!(charged == published, "{party} was charged for {charged:?}, and has published {published:?}");
    }
    for (number, id) in published.iter().enumerate() {
        // The person who joins later comes before north's two.
        let keys = if id.starts_with("january") { ["vertex-0", "vertex-1"] } else { ["vertex-1", "vertex-2"] };
        let values = client.get_many(id.as_str(), keys).mode(Mode::Download).await?.into_values();
        let drawn = fs::read(parties.path(&format!("north.ledger/releases/{number}")))?;
        ensure!(values.into_iter().flatten().flatten().eq(drawn), "{id} has other values than the ledger");
    }
    parties.have_spent(&["north.txt", "south.txt"], spent)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_simulates_runs_changes_its_data_and_reaches_its_budget() -> Result<()> {
    let parties = Parties::new(Version::Current).await?;
    let part = "part @.csv --vertices people.csv --worker @ --to @.txt";
    let cores =
        |run: &str| format!("cores @.txt --run {run} --worker @ --workers 2 --epsilon 1000 --output @-cores.csv");
    parties.write("people.csv", "name,worker\nann,north\nbo,north\ncy,south\ndi,south\n")?;
    parties.write("north.csv", "from,to\nann,bo\nann,cy\n")?;
    parties.write("south.csv", "from,to\nann,cy\ncy,di\n")?;
    succeed(&parties, &format!("{part} --budget 2500")).await?;
    ledgers_equal_what_was_published(&parties, "0").await?;

    succeed(&parties, "triangles @.csv --epsilon 1000").await?;
    succeed(&parties, "simulate cores @.csv --epsilon 1000").await?;
    ledgers_equal_what_was_published(&parties, "0").await?;

    succeed(&parties, &cores("january")).await?;
    ensure!(parties.read("north-cores.csv")? == "vertex,core_number\nann,1\nbo,1\n");
    ledgers_equal_what_was_published(&parties, "1000").await?;
    succeed(&parties, &format!("{} --publish", cores("january"))).await?;
    ledgers_equal_what_was_published(&parties, "1000").await?;

    // A person joins.
    parties.write("people.csv", &(parties.read("people.csv")? + "al,south\n"))?;
    let [north, south] = for_both(&format!("{part} --budget 2500"));
    parties.fail(&[&north, &south], "add --replace").await?;
    succeed(&parties, &format!("{part} --replace")).await?;
    ledgers_equal_what_was_published(&parties, "1000").await?;

    // An edge was missing.
    for file in for_both("@.csv") {
        parties.write(&file, &(parties.read(&file)? + "bo,cy\n"))?;
    }
    succeed(&parties, &format!("{part} --replace")).await?;
    let [north, south] = for_both(&cores("january"));
    parties.fail(&[&north, &south], "the part has changed").await?;
    ledgers_equal_what_was_published(&parties, "1000").await?;

    succeed(&parties, &cores("june")).await?;
    ensure!(parties.read("north-cores.csv")? == "vertex,core_number\nann,2\nbo,2\n");
    ledgers_equal_what_was_published(&parties, "2000").await?;

    let [north, south] = for_both(&cores("december"));
    parties.fail(&[&north, &south], "only 500 of the ledger's budget of 2500 is left").await?;
    ledgers_equal_what_was_published(&parties, "2000").await?;
    succeed(&parties, &cores("december").replace("1000", "500")).await?;
    ledgers_equal_what_was_published(&parties, "2500").await?;
    parties.cluster.passed();
    Ok(())
}
