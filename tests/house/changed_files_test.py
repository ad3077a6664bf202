"""The gate's clang-tidy misses no changed file, and checks little else."""
import subprocess
from pathlib import Path

from changed_files import changed, keys_of, record_clean, units_with

FILES = {"a/a.cc": '#include "a/a.h"\n', "a/a.h": '#include "shared.h"\n', "a/shared.h": "", "b/b.cc": '#include "a/shared.h"\n', "b/c.cc": ""}


def tree(workspace):
    root, record = Path(workspace.path, "tree"), Path(workspace.path, "record")
    for name, text in FILES.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    record.mkdir()
    return root, record


def test_changes_count_from_the_record(workspace):
    root, record = tree(workspace)
    record_clean(record, keys_of(root, FILES))
    assert changed(record, root, FILES)[0] == []
    (root / "a/a.h").write_text("int changed;")
    (root / "b/copy.cc").write_text(FILES["b/b.cc"])
    assert changed(record, root, [*FILES, "b/copy.cc"])[0] == ["a/a.h", "b/copy.cc"]


def test_without_a_record_the_last_commit_counts(workspace):
    root, record = tree(workspace)
    subprocess.run(["git", "init", "--quiet"], cwd=root, check=True)
    for text in ("", "int committed;"):
        assert changed(record, root, FILES)[0] == list(FILES), "no commit has a parent"
        (root / "b/c.cc").write_text(text)
        for words in (["add", "."], ["-c", "user.name=Ada", "-c", "user.email=ada@example.org", "commit", "--quiet", "-m", "a"]):
            subprocess.run(["git", *words], cwd=root, check=True)
    (root / "a/a.h").write_text("int edited;")
    (root / "b/new.cc").touch()
    assert changed(record, root, [*FILES, "b/new.cc"])[0] == ["a/a.h", "b/c.cc", "b/new.cc"]


def test_header_takes_one_unit(workspace):
    root, _ = tree(workspace)
    (unity := root / "unit_1.cc").write_text('#include "a/a.cc"\n#include "b/c.cc"\n')
    units = [str(unity), str(root / "b/b.cc")]
    assert units_with(root, [], units) == []
    assert units_with(root, ["a/shared.h"], units) == units[1:]
    assert units_with(root, ["a/shared.h", "b/c.cc"], units) == units[:1]
    assert units_with(root, ["a/a.h", "b/b.cc"], units) == units
