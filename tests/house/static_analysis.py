"""clang-tidy on the product and clang-format on everything, as errors (tests/house/test_linters.py).

usage: static_analysis.py tidy|changed|format|write [FILE ...]     FILE: default all

`tidy` runs the checks of .clang-tidy but for LEFT_OUT on what the build (HQL_BUILD) compiles for the product, files that are compiled as one
also checked as one (HQL_TOGETHER). It also reports what clang does not compile, such as a broken thread-safety annotation. A clean result is
kept beside the compiler cache, under a hash of all that went into it. `changed` is `tidy` for the files that have changed since it last
passed on all of them (changed_files.py). `format` compares every C++ file with what clang-format makes of it, and keeps clean results too.
`write` (scripts/format) makes it so.
"""
import concurrent.futures
import functools
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "tests"))
import changed_files  # noqa: E402
from tidy import read_tree  # noqa: E402

LEFT_OUT = (
    # It takes longer than all other checks together, and what it still says is no defect: the padding of the one raft::Core::State of a node,
    # whose members stand together by what they are for.
    "clang-analyzer-*",
    "bugprone-suspicious-include",  # files that are compiled as one are included
    "misc-unused-using-decls",  # misled by that; tests/tidy.py looks for them
    # A sixth of the time, most of it for the names of the standard library. clang says the same of ours (-Wreserved-identifier).
    "bugprone-reserved-identifier",
    "bugprone-stringview-nullptr",  # as slow, and g++ stops at it (-Wnonnull)
)
# Functions that may be longer than 70 lines, with the reason.
LONG_FUNCTIONS = {
    "all_sets": "a table",
    "serve": "a table: one line for each call",
    "open_data_dir": "a sequence whose order is what matters in it; its parts would share most of its variables",
}
EXEMPT = os.path.join(ROOT, "tests", "house", "static_analysis_exempt.txt")
PRODUCT = ("base", "raft", "wal", "pages", "vfs", "cache", "kv", "net", "node", "exec", "client", "server", "ext", "cli")


def files(suffixes):
    return [name for name in sorted(read_tree(ROOT)) if name.endswith(suffixes)]


@functools.cache
def exempt_files():
    with open(EXEMPT, encoding="utf-8") as file:
        return {line.strip() for line in file if not line.startswith("#")}


def tidy(name, database=None, root=ROOT):
    checks = ",".join("-" + check for check in LEFT_OUT)
    done = subprocess.run(["clang-tidy-14", "-p", database or os.environ["HQL_BUILD"], "--quiet", "--checks=" + checks, name], cwd=ROOT,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True)
    findings = without_exempt_files(without_long_functions(done.stdout), root)
    all_excused = done.returncode == 1 and done.stdout != "" and findings == ""
    return name, done.returncode == 0 or all_excused, findings or done.stderr


def fingerprint(name):
    """A hash of all that the result of tidy() depends on: the program, its settings, the flags, and every file that the unit includes."""
    command = compile_commands()[name]
    words = shlex.split(command["command"])
    del words[words.index("-o"):words.index("-o") + 2]
    rule = subprocess.run([*words, "-M", "-w"], cwd=command["directory"], capture_output=True, text=True)
    if rule.returncode != 0:
        return None
    version = subprocess.run(["clang-tidy-14", "--version"], capture_output=True, check=True).stdout
    digest = hashlib.sha256(version + " ".join(words).replace(ROOT, "").encode())
    for path in [__file__, EXEMPT, os.path.join(ROOT, ".clang-tidy"), *shlex.split(rule.stdout.replace("\\\n", " "))[1:]]:
        with open(os.path.join(command["directory"], path), "rb") as file:
            digest.update(path.replace(ROOT, "").encode() + hashlib.sha256(file.read()).digest())
    return digest.hexdigest()


@functools.cache
def clean_results(tool):
    """A folder beside the compiler cache. It has an empty file for each input without findings, named by its hash."""
    cache = subprocess.run(["ccache", "--get-config", "cache_dir"], capture_output=True, text=True, check=True).stdout.strip()
    os.makedirs(folder := os.path.join(cache, tool), exist_ok=True)
    return folder


def cached_tidy(name):
    key = fingerprint(name) if name in compile_commands() else None
    if key is None:
        return tidy(name)
    clean = os.path.join(clean_results("clang-tidy"), key)
    if os.path.exists(clean):
        return name, True, ""
    result = tidy(name)
    if result[1]:
        open(clean, "wb").close()
    return result


def split_findings(text):
    """Each begins with a line `file:line:column: error: ...`, or without a place."""
    return re.split(r"^(?=(?:\S+:\d+:\d+: )?(?:error|warning): )", text, flags=re.MULTILINE)


def without_exempt_files(text, root):
    """The findings of clang-tidy but for those in the files of EXEMPT. Errors of the compiler count there too."""
    exempt = {os.path.realpath(os.path.join(root, name)) for name in exempt_files()}
    return "".join(each for each in split_findings(text) if "[clang-diagnostic-" in each or os.path.realpath(each.partition(":")[0]) not in exempt)


def without_long_functions(text):
    """The findings of clang-tidy but for the size of LONG_FUNCTIONS."""
    return "".join(each for each in split_findings(text)
                   if not ("[readability-function-size" in each and re.search(r"function '(\w+)'", each).group(1) in LONG_FUNCTIONS))


@functools.cache
def compile_commands():
    """What the build compiles, but for the fuzzers: {file: its entry in the compile database}."""
    with open(os.path.join(os.environ["HQL_BUILD"], "compile_commands.json"), encoding="utf-8") as file:
        return {each["file"]: each for each in json.load(file) if "/CMakeFiles/fuzz_" not in each["command"]}


def units(folders):
    """The C++ files, or files that stand for several, that are compiled for these folders; the largest first."""
    names = []
    for name, entry in compile_commands().items():
        if name.startswith(entry["directory"] + "/") and not re.search(r"_unit_\d+\.cc$", name):
            continue  # a script writes it during the build
        home = os.path.relpath(name, entry["directory"] if name.startswith(entry["directory"] + "/") else ROOT)
        if home.split("/")[0] in folders and name.endswith((".cc", ".cxx")):
            names.append(name)
    return sorted(names, key=weight, reverse=True)


def weight(name):
    with open(name, encoding="utf-8") as file:
        parts = re.findall(r'^#include "(.*\.cc)"', file.read(), re.MULTILINE)
    return sum(os.path.getsize(os.path.join(ROOT, part)) for part in parts or [name])


@functools.cache
def format_settings():
    with open(os.path.join(ROOT, ".clang-format"), "rb") as file:
        return subprocess.run(["clang-format-14", "--version"], capture_output=True, check=True).stdout + file.read()


def formatted(name):
    with open(os.path.join(ROOT, name), "rb") as file:  # the name decides which include comes first
        key = hashlib.sha256(b"\0".join([format_settings(), name.encode(), file.read()])).hexdigest()
    clean = os.path.join(clean_results("clang-format"), key)
    if os.path.exists(clean):
        return name, True, ""
    done = subprocess.run(["clang-format-14", "--dry-run", "-Werror", name], cwd=ROOT, capture_output=True, text=True)
    if done.returncode == 0:
        open(clean, "wb").close()
    return name, done.returncode == 0, done.stderr


def write(name):
    done = subprocess.run(["clang-format-14", "-i", name], cwd=ROOT, capture_output=True, text=True)
    return name, done.returncode == 0, done.stderr


def product_files():
    return [name for name in files((".h", ".cc")) if name.split("/")[0] in PRODUCT]


def changed_units():
    names, since = changed_files.changed(clean_results("clang-tidy-files"), ROOT, product_files())
    print(f"{len(names)} files of the product have changed {since}", flush=True)
    return changed_files.units_with(ROOT, names, units(PRODUCT))


def main(what, names):
    work = {"tidy": cached_tidy, "changed": cached_tidy, "format": formatted, "write": write}[what]
    checked = {}  # for the record; read before the check, because somebody may edit a file meanwhile
    if not names and what == "tidy":
        names, checked = units(PRODUCT), changed_files.keys_of(ROOT, product_files())
    elif not names and what == "changed":
        names = changed_units()
    elif not names:
        names = files((".h", ".cc", ".c"))
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for name, good, text in pool.map(work, names):
            if good:
                continue
            failed += 1
            print(f"{name}:\n{text}", flush=True)
    print(f"{what}: {len(names)} files, {failed} with findings" + ("; scripts/format writes them" if failed and what == "format" else ""))
    if checked and not failed:
        changed_files.record_clean(clean_results("clang-tidy-files"), checked)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
