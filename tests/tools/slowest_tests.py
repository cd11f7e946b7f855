"""Prints the slowest tests in the JUnit reports below a folder: slowest_tests.py FOLDER."""

import sys
from pathlib import Path
from xml.etree import ElementTree

COUNT = 20


def main(folder: Path) -> None:
    """Each report is in a folder that is named after its suite."""
    tests = [
        (float(test.get("time", "0")), report.parent.name, test.get("name", ""))
        for report in folder.glob("*/junit.xml")
        for test in ElementTree.parse(report).iter("testcase")
    ]
    print(f"\nThe slowest of {len(tests)} tests, in seconds; the reports in {folder} have all times:")
    for seconds, suite, name in sorted(tests, reverse=True)[:COUNT]:
        print(f"{seconds:6.0f}  {suite:18}  {name}")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
