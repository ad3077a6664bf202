#!/usr/bin/python3
"""Writes the manual page of `hiqlite` from what the program says of itself: man.py <program> <page>."""
import re
import subprocess
import sys


def say(*words):
    return subprocess.run(words, capture_output=True, text=True, check=False).stdout


def escaped(text):
    return re.sub(r"(?m)^([.'])", r"\\&\1", text.replace("\\", r"\e").replace("-", r"\-"))


def main(program, page):
    everything = say(program, "--help")
    commands = re.findall(r"^  ([\w-]+) +(\S.*)$", everything.split("exit codes")[0], re.M)
    lines = [".TH HIQLITE 1", ".SH NAME", r"hiqlite \- SQLite, replicated", ".SH SYNOPSIS",
             r".B hiqlite \fIcommand\fR [\fIoptions\fR]", ".SH COMMANDS"]
    for name, _ in commands:
        usage, _, rest = say(program, name, "--help").partition("\n\n")
        rest, _, example = rest.partition("\n\nexample:\n")
        about, _, options = rest.partition("\n\noptions:\n")
        lines += [f".SS {escaped(usage.removeprefix('usage: '))}", escaped(about.strip())]
        for option, text in re.findall(r"^ +(\S.*?)  +(\S.*)$", options, re.M):
            lines += [".TP", rf"\fB{escaped(option)}\fR", escaped(text)]
        lines += [".PP", "Example:", ".EX", escaped(example.strip()), ".EE"]
    lines += [".SH EXIT STATUS", escaped(everything.partition("exit codes:")[2].strip())]
    with open(page, "w", encoding="utf-8") as file:
        file.write("\n".join(lines) + "\n")


main(*sys.argv[1:])
