"""Completion in real shells. bash and zsh get the Tab key on a terminal."""
import os
import pty
import re
import select
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "cluster"))
from cli_test import run, serving  # noqa: E402
from harness import BIN, PATIENCE, host_environment, scenes, skips  # noqa: E402

# What is typed, and what becomes of its last word.
CASES = {"sta": "status", "status --js": "--json", "status --json --wait hea": "healthy", "export --format=sqli": "--format=sqlite",
         "exec -c uniq": "unique.txt", "exec --config=uniq": "--config=unique.txt", "import --raw uniq": "unique.txt",
         "exec -c node.toml --db sh": "shop.db", "exec --config=node.toml --db=sh": "--db=shop.db", "shell -c ~/node.toml sh": "shop.db",
         "run --db a=b --sing": "--singleton", "run -- cat uniq": "unique.txt", "completion z": "zsh", "status --timeout uniq": "uniq"}


def prepare(workspace, shell):
    if not shutil.which(shell):
        skips.skip(f"{shell} is not installed (scripts/setup outside)", shell)
    server = serving(workspace)
    server.execute("CREATE TABLE t(a)", db="shop.db")
    server.stop()
    Path(workspace.path, "unique.txt").touch()
    return host_environment(PATH=os.path.dirname(BIN) + ":" + os.environ["PATH"], HOME=workspace.path, TERM="dumb")


def press_tab(workspace, words, setup, environment):
    terminal, other_end = pty.openpty()
    shell = subprocess.Popen(["setsid", "--ctty", *words], stdin=other_end, stdout=other_end, stderr=other_end, cwd=workspace.path, env=environment)

    def enter(keys):
        os.write(terminal, keys.encode() + b"\n")
        seen = b""
        while not (found := re.search(rb"<<([^<>%]*)>>[^<]*ready: ", seen)):
            assert select.select([terminal], [], [], PATIENCE)[0], (keys, seen)
            seen += os.read(terminal, 4096)
        return found[1].decode()

    try:
        enter(setup + """; PS1='rea''dy: '; last() { printf '<''<%s>''>\\n' "${@: -1}"; }; last word""")
        for typed, wanted in CASES.items():
            assert (got := enter(f"hiqlite {typed}\t\x01last ")) == wanted, (typed, got)  # Ctrl-A: to the beginning of the line
    finally:
        shell.kill()
        shell.wait()
        os.close(terminal)
        os.close(other_end)


def all_of_the_help(_):
    def offered(*words):
        return {line.split("\t")[0] for line in run("complete-word", *words).stdout.splitlines()}

    commands = offered("")
    assert commands == set(re.findall(r"^  ([a-z-]+) ", run("--help").stdout, re.M))
    for command in commands:
        assert offered(command, "-") == {"--help", *re.findall(r"^  (?:-\w, |    )(--[\w-]+)", run(command, "--help").stdout, re.M)}, command
    assert "expected bash, zsh or fish" in run("completion", "csh", code=2).stderr


def bash(workspace):
    press_tab(workspace, ["bash", "--norc"], "source <(hiqlite completion bash)", prepare(workspace, "bash"))


def zsh(workspace):
    environment = prepare(workspace, "zsh")
    for setup in ("compinit -u -D; source <(hiqlite completion zsh)", "hiqlite completion zsh > _hiqlite; fpath=($PWD $fpath); compinit -u -D"):
        press_tab(workspace, ["zsh", "-f"], "bindkey -e; autoload compinit; " + setup, environment)


def fish(workspace):
    environment = prepare(workspace, "fish")
    for typed, wanted in CASES.items():
        lines = subprocess.check_output(["fish", "-c", f"hiqlite completion fish | source; complete -C 'hiqlite {typed}'"], text=True,
                                        cwd=workspace.path, env=environment).splitlines()
        assert ([line.split("\t")[0] for line in lines] or typed.split()[-1:]) == [wanted], (typed, lines)


SCENES = scenes(all_of_the_help, bash, outside=(zsh, fish))
