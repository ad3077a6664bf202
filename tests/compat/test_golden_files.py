"""No golden file changes or disappears: golden/checksums.txt has the SHA-256 of each. A changed format gets a new number and a new file
(docs/internals/formats.md, "Format numbers").

    test_golden_files.py --add    records new golden files; it never changes or removes a line
"""
import hashlib
import pathlib
import sys

TESTS = pathlib.Path(__file__).resolve().parent.parent
LIST = TESTS / "compat" / "golden" / "checksums.txt"
GROWING = (LIST, LIST.with_name("surface.txt"))


def test_golden_files_are_unchanged(add=False):
    recorded = {name: digest for digest, name in (line.split("  ") for line in LIST.read_text().splitlines())}
    files = [path for path in TESTS.glob("*/golden/**/*") if path.is_file() and path not in GROWING]
    found = {str(path.relative_to(TESTS.parent)): hashlib.sha256(path.read_bytes()).hexdigest() for path in files}
    if add:
        recorded = found | recorded
        LIST.write_text("".join(f"{digest}  {name}\n" for name, digest in sorted(recorded.items())))
    problems = [f"{name} {'has changed' if name in found else 'is gone'}: restore it, and give the new bytes a new format number and a new file"
                for name, digest in recorded.items() if found.get(name) != digest]
    problems += [f"{name} is not recorded: python3 {__file__} --add" for name in found if name not in recorded]
    assert not problems, "\n".join(sorted(problems))


if __name__ == "__main__":
    test_golden_files_are_unchanged(add=sys.argv[1:] == ["--add"])
