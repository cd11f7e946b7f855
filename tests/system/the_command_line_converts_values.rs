//! Values of each type, from each format, published and read back by commands.

use anyhow::{Result, ensure};
use serde_json::json;
use silhouette_client::{Mode, ValueType};
use silhouette_harness::{
    addresses::{free_port, own_host},
    cluster::Cluster,
    configuration::Configuration,
    control::Control,
};

/// A round that one worker publishes to, read back as this type.
async fn round_trip(
    control: &Control,
    id: &str,
    publish: &[&str],
    input: &str,
    kind: &str,
    keys: &[&str],
) -> Result<serde_json::Value> {
    control.run(&["round", "start", id, "--workers", "1", "--value-type", kind]).await?.succeeded()?;
    let publish = [&["round", "publish", id, "--worker", "w0", "--from", "-", "--value-type", kind], publish].concat();
    control.run_with_input(&publish, input).await?.succeeded()?;
    control.run(&["round", "wait", id]).await?.succeeded()?;
    control.json(&[&["round", "get", id, "--value-type", kind], keys].concat()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn each_type_and_format_comes_back_as_it_was_published() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    control.run(&["round", "start", "floats", "--workers", "w0,w1", "--value-type", "f64"]).await?.succeeded()?;
    let publish = ["-o", "json", "round", "publish", "floats", "--worker", "w0", "--from", "-", "--value-type", "f64"];
    control.run_with_input(&publish, "a\t0.1\nb\t-inf\n").await?.succeeded()?;
    // The same pairs in other formats are the same publication.
    for (format, input) in [
        (&["--format", "csv"][..], "b,-inf\r\na,0.1\r\n"),
        (&["--format", "csv", "--header"], "value,note,key\n0.1,x,a\n-inf,\"y,z\",b\n"),
        (&["--format", "jsonl"], "{\"key\": \"a\", \"value\": 0.1}\n{\"key\": \"b\", \"value\": \"-inf\"}\n"),
    ] {
        let document = control.run_with_input(&[&publish[..], format].concat(), input).await?.document()?;
        assert_eq!(document["already"], json!(true), "{format:?}");
    }
    control.run(&["round", "publish", "floats", "--worker", "w1", "--from", "/dev/null"]).await?.succeeded()?;
    control.run(&["round", "wait", "floats"]).await?.succeeded()?;
    let floats = control.json(&["round", "get", "floats", "--value-type", "f64", "a", "b", "c"]).await?;
    let expected = json!([
        { "key": "a", "value": 0.1 }, { "key": "b", "value": "-inf" }, { "key": "c", "value": null },
    ]);
    assert_eq!(floats, expected);
    let raw = control.json(&["round", "get", "floats", "a", "--value-type", "bytes"]).await?;
    assert_eq!(raw[0]["value"], json!({ "base64": "mpmZmZmZuT8=" }), "little-endian");

    let numbers = "a\t-9223372036854775808\nb\t9223372036854775807\n";
    let signed = round_trip(&control, "signed", &[], numbers, "i64", &["a", "b"]).await?;
    assert_eq!((&signed[0]["value"], &signed[1]["value"]), (&json!(i64::MIN), &json!(i64::MAX)));
    let number = "{\"key\": \"a\", \"value\": 18446744073709551615}\n";
    let unsigned = round_trip(&control, "unsigned", &["--format", "jsonl"], number, "u64", &["a"]).await?;
    assert_eq!(unsigned[0]["value"], json!(u64::MAX));
    let bytes =
        "{\"key\": {\"base64\": \"/w==\"}, \"value\": {\"base64\": \"AAE=\"}}\n{\"key\": \"b\", \"value\": \"\"}\n";
    let bytes = round_trip(&control, "bytes", &["--format", "jsonl"], bytes, "bytes", &["b"]).await?;
    assert_eq!(bytes[0]["value"], json!({ "base64": "" }));
    let from = ["-o", "json", "round", "get", "bytes", "--value-type", "bytes", "--from", "-", "--format", "jsonl"];
    let found = control.run_with_input(&from, "{\"key\": {\"base64\": \"/w==\"}}\n").await?.document()?;
    assert_eq!(found, json!([{ "key": { "base64": "/w==" }, "value": { "base64": "AAE=" } }]));
    let documents = "a,\"{\"\"level\"\": [3, null]}\"\n";
    let documents = round_trip(&control, "documents", &["--format", "csv"], documents, "json", &["a"]).await?;
    assert_eq!(documents[0]["value"], json!({ "level": [3, null] }));

    let expecting = |value| ["round", "get", "floats", "a", "--value-type", "f64", "--expect", value];
    control.run(&expecting("0.10")).await?.succeeded()?;
    let other = control.run(&expecting("-0.1")).await?;
    ensure!(other.code == 1 && other.stdout.contains("0.1") && other.stderr.contains("key 1"), "{other:?}");
    let none = control.run(&expecting("many")).await?;
    ensure!(
        none.code == 2 && none.stdout.is_empty() && none.stderr.contains("--expect: the value is not a valid f64"),
        "{none:?}"
    );

    control.run(&["round", "start", "untyped", "--workers", "1"]).await?.succeeded()?;
    let publish = ["round", "publish", "untyped", "--worker", "w0", "--from", "-"];
    let refused = control.run_with_input(&[&publish[..], &["--value-type", "i64"]].concat(), "a\t3\n").await?;
    ensure!(refused.code == 2 && refused.stderr.contains("start the round with --value-type i64"), "{refused:?}");
    control.run_with_input(&publish, "a\t3\n").await?.succeeded()?;
    control.run(&["round", "wait", "untyped"]).await?.succeeded()?;
    let wrong = control.run(&["round", "get", "untyped", "b", "a", "--value-type", "f64"]).await?;
    ensure!(wrong.code == 1 && wrong.stdout.is_empty(), "{wrong:?}");
    ensure!(wrong.stderr.contains("key 2: the value has 1 bytes, but f64 needs 8"), "{wrong:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_records_its_type_needs_no_flag_and_refuses_another_type() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    let start = ["round", "start", "typed", "--workers", "1"];
    control.run(&[&start[..], &["--value-type", "i64"]].concat()).await?.succeeded()?;
    let differs = control.run(&[&start[..], &["--value-type", "u64"]].concat()).await?;
    ensure!(differs.stderr.contains("value_type") && differs.stderr.contains("ROUND_SPEC_DIFFERS"), "{differs:?}");
    assert_eq!(control.json(&["round", "describe", "typed"]).await?["spec"]["valueType"], "i64");

    let publish = ["round", "publish", "typed", "--worker", "w0", "--from", "-"];
    let input = "{\"key\": \"a\", \"value\": -2}\n";
    let refused = control.run_with_input(&[&publish[..], &["--value-type", "f64"]].concat(), input).await?;
    ensure!(refused.code == 2 && refused.stderr.contains("type i64, not f64"), "{refused:?}");
    control.run_with_input(&publish, input).await?.succeeded()?;
    control.run(&["round", "wait", "typed"]).await?.succeeded()?;

    assert_eq!(control.json(&["round", "get", "typed", "a", "--expect", "-2"]).await?[0]["value"], -2);
    let raw = control.json(&["round", "get", "typed", "a", "--value-type", "bytes"]).await?;
    assert_eq!(raw[0]["value"], json!({ "base64": "/v////////8=" }));
    let refused = control.run(&["round", "get", "typed", "a", "--value-type", "text"]).await?;
    ensure!(refused.code == 2 && refused.stderr.contains("type i64, not text"), "{refused:?}");
    for mode in [Mode::Pir, Mode::Download] {
        assert_eq!(cluster.client()?.get_many("typed", ["a"]).mode(mode).await?.value_type(), Some(ValueType::I64));
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_input_is_named_by_line_and_column_and_never_shown() -> Result<()> {
    let control = Control::new(vec![free_port(own_host())?.to_string()]);
    for (flags, input, message) in [
        (
            &["--value-type", "f64"][..],
            "a\t1\nb\tmarked\n",
            "standard input, line 2, value: the value is not a valid f64",
        ),
        (&["--value-type", "json"], "a\t[1, marked]\n", "line 1, value: the value is not a valid JSON document"),
        (&["--value-type", "bytes"], "a\tmarked!\n", "line 1, value: the value is not valid base64 with padding"),
        (&["--format", "csv"], "a,1\nmarked\n", "line 2: the number of fields is 1, but must be 2"),
        (&["--format", "csv", "--header"], "key,marked,note\na,1,x\n", "line 1: no column is named \"value\""),
        (&["--format", "csv", "--value-type", "u64"], "a,marked\n", "line 1, value: the value is not a valid u64"),
        (
            &["--format", "jsonl"],
            "{\"key\": \"marked\"}\n{\"key\": \"b\", \"value\": \"1\"}\n",
            "line 1, column 1: this is not a JSON object",
        ),
        (&["--format", "jsonl"], "marked\n", "line 1, column 1: invalid JSON"),
        (&["--format", "jsonl", "--header"], "{}\n", "JSON has no header row"),
        (
            &["--format", "jsonl"],
            "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"a\",\"value\":\"2\"}\n",
            "the key is the same as in line 1",
        ),
    ] {
        let publish = [&["round", "publish", "r", "--worker", "w0", "--from", "-"], flags].concat();
        let outcome = control.run_with_input(&publish, input).await?;
        ensure!(outcome.code == 2 && outcome.stdout.is_empty(), "{flags:?}: {outcome:?}");
        ensure!(outcome.stderr.contains(message) && !outcome.stderr.contains("marked"), "{flags:?}: {outcome:?}");
    }
    Ok(())
}
