//! Amounts of memory: what this process has and may use, and sizes as people write them.
//!
//! The figures of the process come from Linux. Other systems give none here.
//!
//! ```
//! assert_eq!(silhouette_memory::parse_size("512MiB"), Ok(512 << 20));
//! ```

#![forbid(unsafe_code)]

use std::{fs, path::Path};

/// Reads a number of bytes, such as `1048576`, `512MiB`, `1.5Gi` or `2GB`.
pub fn parse_size(text: &str) -> Result<u64, String> {
    let (number, unit) = text.trim().split_at(text.trim().find(char::is_alphabetic).unwrap_or(text.trim().len()));
    let factor = match unit.strip_suffix('B').unwrap_or(unit) {
        "" => Some(1_u64),
        "k" | "K" => Some(1_000),
        "M" => Some(1_000_000),
        "G" => Some(1_000_000_000),
        "T" => Some(1_000_000_000_000),
        "Ki" => Some(1 << 10),
        "Mi" => Some(1 << 20),
        "Gi" => Some(1 << 30),
        "Ti" => Some(1 << 40),
        _ => None,
    };
    let bytes = number.trim().parse::<f64>().ok().zip(factor).map(|(number, factor)| number * factor as f64);
    let bytes = bytes.filter(|bytes| *bytes >= 1.0).map(|bytes| bytes as u64);
    bytes.ok_or_else(|| format!("{text:?} is not a positive size such as 512MiB or 2GB"))
}

/// The memory of the machine in bytes, or the limit of the process's cgroup if that is lower.
pub fn system_memory() -> Option<u64> {
    let group = cgroup_limit(Path::new("/sys/fs/cgroup"), &read("/proc/self/cgroup"));
    group.into_iter().chain(number_after("MemTotal:", &read("/proc/meminfo"))).min()
}

/// The bytes of memory that this process occupies.
pub fn resident_memory() -> Option<u64> {
    number_after("VmRSS:", &read("/proc/self/status"))
}

/// Like [`system_memory`], but the limits of `ulimit -v` and `ulimit -d` count too.
pub fn usable_memory() -> Option<u64> {
    let limits = read("/proc/self/limits");
    let own = ["Max address space", "Max data size"].map(|title| number_after(title, &limits));
    own.into_iter().chain([system_memory()]).flatten().min()
}

fn read(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

/// The lowest limit of the process's cgroups and their ancestors, in either version. `groups` is the content of
/// `/proc/self/cgroup`. In a container, the group that it names may be mounted as the root.
fn cgroup_limit(mount: &Path, groups: &str) -> Option<u64> {
    let files = groups.lines().filter_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (root, file) = match controllers {
            "" => (mount.to_owned(), "memory.max"),
            _ if controllers.split(',').any(|name| name == "memory") => (mount.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        Some(Path::new(group).ancestors().map(move |group| root.join(group).join(file)))
    });
    files.flatten().filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok()).min()
}

/// The first number in the line with this title, in bytes.
fn number_after(title: &str, text: &str) -> Option<u64> {
    let mut words = text.lines().find_map(|line| line.strip_prefix(title))?.split_whitespace();
    let number: u64 = words.next()?.parse().ok()?;
    Some(if words.next() == Some("kB") { number * 1024 } else { number })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_in_the_usual_units() {
        for (text, bytes) in [("4096", 4096), ("512MiB", 512 << 20), (" 1.5 Gi", 3 << 29), ("2GB", 2_000_000_000)] {
            assert_eq!(parse_size(text), Ok(bytes), "{text}");
        }
        for text in ["", "0", "-1Gi", "MiB", "5 mb", "1,5Gi", "inf"] {
            assert!(parse_size(text).is_err(), "{text}");
        }
    }

    #[test]
    fn limits_of_both_cgroup_versions_and_of_ancestors_count() {
        let mount = tempfile::tempdir().expect("a temporary directory");
        for (file, limit) in [
            ("memory/memory.limit_in_bytes", "500\n"),
            ("system.slice/memory.max", "700\n"),
            ("system.slice/node.service/memory.max", "max\n"),
        ] {
            let file = mount.path().join(file);
            fs::create_dir_all(file.with_file_name("")).and_then(|()| fs::write(file, limit)).expect("it is written");
        }
        let limit = |groups| cgroup_limit(mount.path(), groups);
        assert_eq!(limit("5:cpu,cpuacct:/kubepods/a\n4:memory:/kubepods/a\n0::/\n"), Some(500));
        assert_eq!(limit("0::/system.slice/node.service\n"), Some(700));
        assert_eq!(limit("0::/\n"), None);
    }

    #[test]
    fn sizes_are_in_kibibytes_and_limits_in_bytes() {
        assert_eq!(number_after("MemTotal:", "MemFree: 1 kB\nMemTotal:       24 kB\n"), Some(24 << 10));
        let limits =
            "Max data size    unlimited    unlimited    bytes\nMax address space    24    unlimited    bytes\n";
        assert_eq!(["Max data size", "Max address space"].map(|title| number_after(title, limits)), [None, Some(24)]);
    }
}
