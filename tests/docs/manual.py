"""Runs the code blocks of a page as a reader would.

    sh        every command must succeed
    console   the same for lines that begin with `$ `; the lines below one are its output, and `...` matches anything
    sql       typed into the stock sqlite3 shell; a comment `-- => x` is the output of its line
    python, js   saved as a file and run
    toml      the test puts it into a configuration

Only ports, hosts and paths are replaced.
"""
import ast
import contextlib
import os
import re
import shlex
import signal
import sys
import textwrap
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "cluster"))
from harness import BUILD, free_ports, host_environment  # noqa: E402
from harness.hosts import Driver, node22  # noqa: E402

NOT_RUN = ("text", "json", "yaml")


@dataclass
class Block:
    section: str
    language: str
    text: str
    taken: bool = False


class Page:
    def __init__(self, path):
        self.path, self.blocks = path, []
        section = ""
        for title, _, language, text in re.findall(r"^#+ ([^\n]*)|^( *)```(\w*)\n(.*?)^\2```$", (ROOT / path).read_text(), re.M | re.S):
            section = title or section
            if not title and language not in NOT_RUN:
                self.blocks.append(Block(section, language, textwrap.dedent(text)))

    def take(self, *sections):
        """The blocks of these sections, or of the whole page."""
        blocks = [block for block in self.blocks if not sections or block.section in sections]
        assert blocks and set(sections) <= {block.section for block in blocks}, f"{self.path} has no code in {sections}"
        for block in blocks:
            block.taken = True
        return blocks

    def left_out(self):
        return [f"{self.path}: {block.section}" for block in self.blocks if not block.taken]


def take_as_written(module_globals):
    """Takes the blocks that the functions of a module take. These run in other processes, so this reads their calls of take()."""
    for definition in ast.parse(Path(module_globals["__file__"]).read_text()).body:
        for node in ast.walk(definition) if isinstance(definition, ast.FunctionDef | ast.ClassDef) else ():
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr == "take":
                eval(ast.unparse(node), module_globals)


def check_output(command, wanted, got):
    pattern = ".*".join(re.escape(part) for part in wanted.strip().split("..."))
    assert re.fullmatch(pattern, got.strip(), re.S), f"{command}\nthe page says: {wanted!r}\nit printed: {got!r}"


class Ports:
    """Free ports for the manual's 8100 to 8104 (Raft), 8200 to 8204 (HTTP) and 8300 (proxy). The host 10.0.0.N is node N."""

    def __init__(self):
        self.first = free_ports(6)

    def put(self, text):
        text = re.sub(r"10\.0\.0\.(\d):(8[12]0)0", lambda match: f"127.0.0.1:{match[2]}{int(match[1]) - 1}", text)
        return re.sub(r"\b8([12]0[0-4]|300)\b", lambda match: str(self.first + (5 if match[1] == "300" else int(match[0]) - 8100)), text)


class Terminal:
    """One bash, in a folder whose build/release is this build. Its jobs end with it."""

    def __init__(self, folder, ports, replacements=None):
        self.folder, self.ports, self.replacements = Path(folder), ports, replacements or {}
        (self.folder / "build").mkdir(parents=True)
        (self.folder / "build" / "release").symlink_to(Path(BUILD).resolve())
        self.shell = Driver(["setsid", "bash", "-e", "-o", "pipefail"], self.folder, env=host_environment(no_proxy="127.0.0.1"))
        self.count = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.shell.process.pid, signal.SIGKILL)
        self.shell.kill()

    def put(self, text):
        for old, new in self.replacements.items():
            text = text.replace(old, str(new))
        return self.ports.put(text)

    def save(self, text, suffix):
        self.count += 1
        path = self.folder / f"typed-{self.count}{suffix}"
        path.write_text(text)
        return path

    def sh(self, text):
        """Returns the standard output."""
        script = self.save(self.put(text), ".sh")
        out, errors = script.with_suffix(".out"), script.with_suffix(".err")
        self.shell.send(f"source {shlex.quote(str(script))} </dev/null >{shlex.quote(str(out))} 2>{shlex.quote(str(errors))}; echo done")
        try:
            while self.shell.line() != "done":  # bash reports killed jobs
                pass
        except AssertionError as error:
            raise AssertionError(f"{text}\n{error}\n{out.read_text()}{errors.read_text()}") from None
        return out.read_text()

    def console(self, text):
        for command, wanted in re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", text, re.M):
            check_output(command, wanted, self.sh(command))

    def sql(self, text):
        wanted = re.findall(r"-- => (.*)", text)
        marked = re.sub(r"^(.*?) *-- => .*", r".print <<\n\1\n.print >>", self.put(text), flags=re.M)
        if text.startswith(".load"):
            shell = "sqlite3"
        elif "hql_remote(" in text:
            shell = "env -u HQL_CONFIG sqlite3 -cmd '.load build/release/lib/libhiqlite'"
        else:
            shell = "hiqlite shell app.db"
        printed = self.sh(f"{shell} < " + self.save(".bail on\n" + marked, ".sql").name)
        for one, got in zip(wanted, re.findall(r"^<<\n(.*?)^>>$", printed, re.M | re.S), strict=True):
            check_output(text, one, got)
        return printed

    def program(self, block):
        """The command that runs it."""
        if block.language == "python":
            return "/usr/bin/python3 " + self.save(self.put(block.text), ".py").name
        assert block.language == "js", f"{block.section}: no way to run a block of {block.language!r}"
        return f"{shlex.quote(os.path.abspath(node22()))} --no-warnings " + self.save(self.put(block.text), ".mjs").name

    def run(self, *blocks):
        """Returns what they printed."""
        ways = {"sh": self.sh, "console": self.console, "sql": self.sql}
        return "".join((ways[block.language](block.text) if block.language in ways else self.sh(self.program(block))) or "" for block in blocks)
