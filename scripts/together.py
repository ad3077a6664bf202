#!/usr/bin/python3 -B
"""Says which files of one folder can be compiled as one: their headers are then read once, which is most of the work. CMakeLists.txt asks
when it configures (hql_together).

    together.py PREFIX KB FILE ... [-- FILE ...]

It writes PREFIX_1.cc, PREFIX_2.cc, ..., each of which includes at most KB kilobytes of these files, and prints what is to be compiled, one name
a line. Files before and behind `--` never share a unit.

Names of an anonymous namespace belong to their file, so files that declare the same name stay apart. In our layout (clang-format) what is
declared for a whole file begins in the first column.
"""
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "tests"))
from tidy import ROOT, code_only  # noqa: E402

ARGUMENTS = re.compile(r"<[^<>()]*(?:\([^<>()]*\))?[^<>()]*>")  # of a template
TYPE = re.compile(r"(?:typedef )?(?:struct|class|union|enum(?: class| struct)?)(?: \w+\([^)]*\))? (\w+)")
IMPORTED = re.compile(r"using ([\w:]+);")
ALIAS = re.compile(r"using (\w+) =")
MACRO = re.compile(r"#\s*define (\w+)")
VALUE = re.compile(r"([\w:~]+)(?:\[[^]]*\])*\s*[({=;]")  # a function or a variable


def declared(text):
    """What a file declares for itself: {name: what it is}. The same name from elsewhere may be there in two files."""
    names = {}
    for line in code_only(text).splitlines():
        if not line or line[0] in " })" or line.startswith(("namespace", "extern", "template", "TEST", "INSTANTIATE")):
            continue
        while (shorter := ARGUMENTS.sub("", line)) != line:
            line = shorter
        if match := IMPORTED.match(line):
            names[match[1].split("::")[-1]] = match[1]
        elif match := MACRO.match(line) or ALIAS.match(line) or TYPE.match(line) or VALUE.search(line):
            if "::" not in match[1]:
                names[match[1]] = None
    return names


def collide(some, others):
    return any(name in others and (what is None or others[name] != what) for name, what in some.items())


def groups(files, bytes_max):
    made = []  # [files, names, bytes]
    for file in files:
        with open(file, encoding="utf-8") as source:
            text = source.read()
        names = declared(text)
        for group in made:
            if group[2] + len(text) <= bytes_max and not collide(names, group[1]):
                break
        else:
            group = [[], {}, 0]
            made.append(group)
        group[0].append(file)
        group[1].update(names)
        group[2] += len(text)
    return [files for files, _, _ in made]


def unit(name, files):
    """The file to compile for `files`. One that is there already keeps its time, so that it is not compiled again."""
    if len(files) == 1:
        return files[0]
    text = "".join(f'#include "{os.path.relpath(os.path.realpath(file), os.path.realpath(ROOT))}"\n' for file in files)
    with open(name, "a+", encoding="utf-8") as file:
        file.seek(0)
        if file.read() != text:
            file.truncate(0)
            file.write(text)
    return name


def main(prefix, kilobytes, *files):
    cut = files.index("--") if "--" in files else len(files)
    made = [group for some in (files[:cut], files[cut + 1:]) for group in groups(some, int(kilobytes) * 1000)]
    for number, group in enumerate(made, 1):
        print(unit(f"{prefix}_{number}.cc", group))


if __name__ == "__main__":
    main(*sys.argv[1:])
