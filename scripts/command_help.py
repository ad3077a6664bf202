"""What `hiqlite --help` and `hiqlite <command> --help` print, in parts."""
import re
from collections.abc import Callable
from typing import NamedTuple


class Command(NamedTuple):
    name: str
    usage: str
    about: str
    options: dict[str, str]
    example: str


def parse_command(name: str, text: str) -> Command:
    text, example = text.split("\n\nexample:\n")
    text, _, flags = text.partition("\n\noptions:\n")
    usage, about = text.removeprefix("usage: ").split("\n\n", 1)
    return Command(name, usage, about, dict(re.findall(r"^ +(\S.*?)  +(\S.*)$", flags, re.MULTILINE)), example.strip())


def read_help(run: Callable[..., str]) -> tuple[list[Command], str]:
    """The commands and the text of the exit codes. `run` returns what the program prints for its arguments."""
    commands, codes = run("--help").split("exit codes:")
    return [parse_command(name, run(name, "--help")) for name in re.findall(r"^  ([\w-]+) ", commands, re.MULTILINE)], codes.strip()
