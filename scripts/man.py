#!/usr/bin/python3 -B
"""Writes the manual page of `hiqlite` from what the program says of itself: man.py <program> <page>."""
import re
import subprocess
import sys

from command_help import read_help


def say(*words):
    return subprocess.run(words, capture_output=True, text=True, check=False).stdout


def escaped(text):
    return re.sub(r"(?m)^([.'])", r"\\&\1", text.replace("\\", r"\e").replace("-", r"\-"))


def main(program, page):
    commands, codes = read_help(lambda *words: say(program, *words))
    lines = [".TH HIQLITE 1", ".SH NAME", r"hiqlite \- SQLite, replicated", ".SH SYNOPSIS",
             r".B hiqlite \fIcommand\fR [\fIoptions\fR]", ".SH COMMANDS"]
    for command in commands:
        lines += [f".SS {escaped(command.usage)}", escaped(command.about)]
        for option, text in command.options.items():
            lines += [".TP", rf"\fB{escaped(option)}\fR", escaped(text)]
        lines += [".PP", "Example:", ".EX", escaped(command.example), ".EE"]
    lines += [".SH EXIT STATUS", escaped(codes)]
    with open(page, "w", encoding="utf-8") as file:
        file.write("\n".join(lines) + "\n")


main(*sys.argv[1:])
