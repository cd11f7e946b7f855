use std::fs;

use silhouette_tls::{ClusterName, Identity, NodeCredentials, NodeFiles};
use tempfile::TempDir;

use super::*;
use crate::certificates::create::initialise;

const DAY: Duration = Duration::from_hours(24);
const STEPS: [Step; 3] = [Step::Trust, Step::Issue, Step::Finish];
const CRL: &str = "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n";

fn blue() -> ClusterName {
    "blue".parse().expect("a name")
}

fn holders(folder: &Folder) -> Holders<'_> {
    Holders::read(folder, AccessFile::read(folder).expect("valid").revocations()).expect("the folder can be read")
}

/// A folder with two nodes.
fn folder() -> (TempDir, Folder) {
    let directory = tempfile::tempdir().expect("a folder");
    let folder = Folder::new(directory.path().to_owned());
    initialise(&folder, Some(&blue())).expect("initialised");
    let authority = folder.authority().expect("an authority");
    for name in ["a", "b"] {
        holders(&folder)
            .issue(&authority, name, &Identity::node(blue()), &[name.to_owned()], DAY, false)
            .expect("issued");
    }
    folder.copy_shared_files().expect("copied");
    (directory, folder)
}

fn rotate(folder: &Folder) -> Result<Step, Failure> {
    let rotation = Rotation::next(folder)?;
    rotation.run(folder, DAY).map(|()| rotation.step)
}

fn read(folder: &Folder, name: &str) -> String {
    folder.read(name).expect(name)
}

fn other_authority(name: &str) -> String {
    Authority::create(&name.parse().expect("a name"), DAY).expect("created").certificate
}

/// Checks that `ca.key` is new, and that only its authority is trusted, by nodes that can start.
fn assert_rotated(folder: &Folder, old_key: &str, case: &str) {
    assert!(read(folder, "ca.key") != old_key && !folder.has(NEXT_KEY), "{case}");
    let authority = folder.authority().expect(case);
    assert_eq!(folder.trusted().expect(case), [authority.certificate().clone()], "{case}");
    for node in ["a", "b"] {
        let [certificate, key, authorities] =
            ["tls.crt", "tls.key", "ca.crt"].map(|file| read(folder, &format!("{node}/{file}")));
        assert_eq!(authorities, read(folder, "ca.crt"), "{case}");
        let files =
            NodeFiles { certificate: certificate.as_bytes(), key: key.as_bytes(), authorities: authorities.as_bytes() };
        NodeCredentials::new(&blue(), files).expect(case);
    }
}

#[test]
fn a_step_that_is_interrupted_at_any_write_is_finished_by_the_next_run() {
    for (done, interrupted) in STEPS.into_iter().enumerate() {
        for writes in 0.. {
            let ((_directory, folder), case) = (folder(), format!("{interrupted:?} after {writes} writes"));
            let old_key = read(&folder, "ca.key");
            for _ in 0..done {
                rotate(&folder).expect(&case);
            }
            folder.changes_left.set(writes);
            if rotate(&folder).is_ok() {
                assert!(writes > 3, "{case}");
                break;
            }
            folder.changes_left.set(usize::MAX);
            // The administrator's key may not fit its certificate now, so the nodes must not be asked again.
            assert_eq!(Rotation::next(&folder).expect(&case).resumes, writes > 0, "{case}");
            for step in &STEPS[done..] {
                assert_eq!(rotate(&folder).expect(&case), *step, "{case}");
            }
            assert_rotated(&folder, &old_key, &case);
        }
    }
}

#[test]
fn a_rotation_without_a_record_continues_wherever_it_has_stopped() {
    for done in 0..2 {
        for writes in 0.. {
            let ((_directory, folder), case) = (folder(), format!("step {done} after {writes} writes"));
            let old_key = read(&folder, "ca.key");
            for _ in 0..done {
                rotate(&folder).expect(&case);
            }
            folder.changes_left.set(writes);
            let is_complete = rotate(&folder).is_ok();
            folder.changes_left.set(usize::MAX);
            folder.remove(FILE).expect(&case);
            if is_complete {
                assert_eq!(Rotation::next(&folder).expect(&case).step, STEPS[done + 1]);
            }
            assert!(STEPS.iter().any(|_| rotate(&folder).expect(&case) == Step::Finish), "{case}");
            assert_rotated(&folder, &old_key, &case);
            if is_complete {
                break;
            }
        }
    }
}

#[test]
fn only_the_replaced_authority_is_removed() {
    let corporate = format!("# Corporate root\r\n{}{CRL}", other_authority("corp").replace('\n', "\r\n"));
    for has_state in [true, false] {
        for (before, after) in [(&*corporate, ""), ("", &*corporate), (CRL, &*corporate)] {
            for added_before_step in 0..3 {
                let (_directory, folder) = folder();
                for (done, step) in STEPS.into_iter().enumerate() {
                    if done == added_before_step {
                        folder.write("ca.crt", &[before, &read(&folder, "ca.crt"), after].concat()).expect("written");
                    }
                    if !has_state {
                        folder.remove(FILE).expect("removed");
                    }
                    assert_eq!(rotate(&folder).expect("rotated"), step);
                }
                let (_, others) =
                    split_off(&read(&folder, "a/ca.crt"), &fingerprint(&folder.authority().expect("new")));
                assert_eq!(others, [before, after].concat());
            }
        }
    }
}

#[test]
fn another_authority_with_the_name_of_the_cluster_is_not_taken_for_a_replaced_one() {
    let namesake = other_authority("blue");
    let (_directory, folder) = folder();
    folder.write("ca.crt", &(read(&folder, "ca.crt") + &namesake)).expect("written");
    for step in STEPS.into_iter().chain([Step::Trust]) {
        assert_eq!(rotate(&folder).expect("rotated"), step);
        assert!(read(&folder, "ca.crt").contains(&namesake));
    }
}

#[test]
fn a_lost_new_key_starts_the_rotation_over() {
    let (_directory, folder) = folder();
    let old_key = read(&folder, "ca.key");
    rotate(&folder).expect("rotated");
    folder.remove(NEXT_KEY).expect("removed");
    assert_eq!(STEPS.map(|_| rotate(&folder).expect("rotated")), STEPS);
    assert_rotated(&folder, &old_key, "the abandoned authority is gone, too");
}

#[test]
fn a_restored_old_key_is_not_reported_as_rotated() {
    let (_directory, folder) = folder();
    let old_key = read(&folder, "ca.key");
    rotate(&folder).and_then(|_| rotate(&folder)).expect("rotated");
    folder.write_secret("ca.key", &old_key).expect("written");
    let error = rotate(&folder).expect_err("the old authority would stay").to_string();
    assert!(error.contains("ca.key is the key of the CA that is being replaced"), "{error}");
}

#[test]
fn revoked_holders_and_certificates_of_other_authorities_are_left_alone() {
    let (_directory, folder) = folder();
    let mut access = AccessFile::read(&folder).expect("valid");
    let revoked = holders(&folder).entry("b").expect("a node").certificate.fingerprint.to_string();
    access.revoke([(revoked, "b")]).and_then(|_| access.save(&folder)).expect("revoked");
    let corporate = Authority::create(&"corp".parse().expect("a name"), DAY).expect("created");
    let corporate = Authority::read(&corporate.certificate, &corporate.key).expect("it reads back");
    holders(&folder).issue(&corporate, "c", &Identity::node(blue()), &["c".to_owned()], DAY, false).expect("issued");
    let certificates = || ["a", "b", "c"].map(|node| fs::read(folder.path().join(node).join("tls.crt")).expect(node));
    let before = certificates();
    assert_eq!(STEPS.map(|_| rotate(&folder).expect("rotated")), STEPS);
    let after = certificates();
    assert!(after[0] != before[0] && after[1..] == before[1..]);
}
