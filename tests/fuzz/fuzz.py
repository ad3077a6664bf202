#!/usr/bin/python3 -B
"""Runs one fuzzer for ctest. The corpus is only read. What is found stays in the build folder, in fuzz-findings/.

    fuzz.py <fuzzer> <corpus> replay
    fuzz.py <fuzzer> <corpus> search --canary-runs <n> --length <n>

replay has the same result each time: no stored input fails, each one named "valid..." gets past the decoder, and "canary" reaches the mutant.
search needs the preset fuzz. It must find the mutant from the valid inputs, and then nothing else in HQL_FUZZ_SECONDS.
"""
import argparse
import os
import pathlib
import re
import subprocess
import sys

LIMITS = ["-timeout=300", "-rss_limit_mb=2048", "-malloc_limit_mb=100"]
FOUND = 77  # libFuzzer's exit status after a crash
CANARY_SEARCHES = 20
SEARCH_LENGTH_MIN = 2048


def fail(text, output):
    """Ends the test with libFuzzer's output, without its lines on progress: they would push the finding out of what is kept of a log."""
    progress = re.compile(r"#\d+\s+(NEW|REDUCE)|\s+NEW_FUNC")
    sys.stderr.writelines(line for line in output.splitlines(keepends=True) if not progress.match(line))
    sys.exit(f"fuzz: {text}")


def run(arguments, **variables):
    done = subprocess.run(arguments, env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          check=False)
    return done.returncode, done.stdout.decode(errors="replace")


def valid_inputs(corpus):
    return sorted(map(str, corpus.glob("valid*"))) or sys.exit(f"fuzz: {corpus} holds no input that is valid")


def replay(fuzzer, corpus):
    """libFuzzer mutates nothing when it is given files."""
    inputs = sorted(corpus.iterdir())
    status, output = run([*fuzzer, *inputs], FUZZ_REPLAY="1")
    if status != 0:
        fail(f"exit status {status}", output)
    outputs = dict(re.findall(r"^Running: ([^\n]+)\n(.*?)^Executed ", output, re.MULTILINE | re.DOTALL))
    if len(outputs) != len(inputs):
        fail(f"only {len(outputs)} of {len(inputs)} inputs were run", output)
    for path in valid_inputs(corpus):
        if "fuzz: accepted" not in outputs[path]:
            fail(f"{path} is valid no more: has the format changed? `{fuzzer[0]} --seeds {corpus}` writes the inputs anew", output)
    status, output = run([*fuzzer, corpus / "canary"], FUZZ_CANARY="1")
    if status != FOUND or "canary found" not in output:
        fail(f"{corpus}/canary does not reach the mutant: `scripts/soak fuzz` writes an input that does into build/fuzz/fuzz-findings/", output)
    print(f"{len(inputs)} inputs")


def find_canary(fuzzer):
    """A seed does not repeat a search: libFuzzer also learns from compared addresses, which differ from run to run. And one search in several goes
    astray for a long time. So there are many short ones."""
    for seed in range(1, CANARY_SEARCHES + 1):
        status, output = run([*fuzzer, f"-seed={seed}"], FUZZ_CANARY="1")
        if status == FOUND and "canary found" in output:
            print(f"search {seed} found the mutant")
            return
        if status != 0:
            fail(f"exit status {status}, and not for the mutant", output)
    fail(f"{CANARY_SEARCHES} searches did not find the mutant: the fuzzer would not find a real bug either", output)


def search(fuzzer, options):
    build, name = options.fuzzer.resolve().parents[1], options.corpus.name
    findings, grown = build / "fuzz-findings", build / "corpus" / name
    for folder in findings, grown:
        folder.mkdir(parents=True, exist_ok=True)
    find_canary([*fuzzer, f"-runs={options.canary_runs}", f"-max_len={options.length}", f"-exact_artifact_path={findings}/{name}-canary",
                 "-seed_inputs=" + ",".join(valid_inputs(options.corpus))])
    # libFuzzer writes new inputs only into the first folder.
    status, output = run([*fuzzer, "-max_total_time=" + os.environ.get("HQL_FUZZ_SECONDS", "300"), f"-artifact_prefix={findings}/{name}-",
                          f"-max_len={max(options.length, SEARCH_LENGTH_MIN)}", grown, options.corpus])
    if status != 0:
        fail(f"exit status {status}; the input is {findings}/{name}-*", output)
    coverage = re.findall(r"cov: (\d+)", output)
    if not coverage or int(coverage[-1]) < 20:
        fail("no coverage: the code under test is not instrumented", output)
    print(f"coverage {coverage[-1]}", *re.findall(r"accepted \d+ of \d+ inputs", output), sep=", ")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("fuzzer", type=pathlib.Path)
    parser.add_argument("corpus", type=pathlib.Path)
    modes = parser.add_subparsers(dest="mode", required=True)
    modes.add_parser("replay")
    searching = modes.add_parser("search")
    searching.add_argument("--canary-runs", type=int, required=True)
    searching.add_argument("--length", type=int, required=True)
    options = parser.parse_args()
    fuzzer = [options.fuzzer.absolute(), *LIMITS]
    if options.mode == "replay":
        replay(fuzzer, options.corpus)
    else:
        search(fuzzer, options)


if __name__ == "__main__":
    main()
