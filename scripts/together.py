#!/usr/bin/python3 -B
"""Writes the units of a unity build. Files that are compiled as one read their headers once and compile their templates once, which is most of
the work. CMakeLists.txt asks when it configures (hql_together).

    together.py PREFIX KB FILE ... [-- FILE ...]

It writes PREFIX_1.cc, PREFIX_2.cc, ..., each of which includes at most KB kilobytes of these files, and prints what is to be compiled, one name
a line. Files before and behind `--` never share a unit.

Names of an anonymous namespace belong to their file. When another file or a header of the folder declares the same name, a macro gives it a
number for the length of its file. Where the file may mean something else by that name as well, the two files go into different units. In our
layout (clang-format) what is declared for a whole file begins in the first column.
"""
import collections
import functools
import glob
import os
import re
import sys

from cpp_text import code_only

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
ARGUMENTS = re.compile(r"<[^<>()]*(?:\([^<>()]*\))?[^<>()]*>")  # of a template
TYPE = re.compile(r"(?:typedef )?(?:struct|class|union|enum(?: class| struct)?)(?: \w+\([^)]*\))? (\w+)\b(?!::)")
IMPORTED = re.compile(r"using ([\w:]+);")
ALIAS = re.compile(r"using (\w+) =")
MACRO = re.compile(r"#\s*define (\w+)")
VALUE = re.compile(r"([\w:~]+)(?:\[[^]]*\])*\s*[({=;]")  # a function or a variable
INCLUDE = re.compile(r'^#include (?:"(.*?)"|<.*?>)', re.MULTILINE)
ENUMERATORS = re.compile(r"^enum (?!class|struct)[^{;]*\{([^}]*)", re.MULTILINE)
SHARED = "shared"  # a name that other files see anyway


@functools.cache
def text_of(file):
    with open(file, encoding="utf-8") as source:
        return source.read()


@functools.cache
def declared(file):
    """What a file declares: {name: what it is}. None: the file's own. Anything else may stand in two files of a unit, if it is the same."""
    names = {name: None for body in ENUMERATORS.findall(code_only(text_of(file))) for name in re.findall(r"(?:^|,)\s*(\w+)", body)}
    depth = 0  # of namespaces, from the anonymous one on
    for line, written in zip(code_only(text_of(file)).splitlines(), text_of(file).splitlines()):
        if line.startswith("namespace") and line.rstrip().endswith("{") and (depth or line.startswith("namespace {")):
            depth += 1
        elif depth and written.startswith("}  // namespace"):
            depth -= 1
        if not line or line[0] in " })" or line.startswith(("namespace", "extern", "template", "static_assert", "TEST", "INSTANTIATE")):
            continue
        while (shorter := ARGUMENTS.sub("", line)) != line:
            line = shorter
        if match := IMPORTED.match(line):
            names[match[1].split("::")[-1]] = match[1]
        elif match := ALIAS.match(line) or MACRO.match(line):
            names[match[1]] = written
        elif (match := TYPE.match(line) or VALUE.search(line)) and "::" not in match[1]:
            if depth or line.startswith("static "):
                names[match[1]] = None
            else:
                names.setdefault(match[1], SHARED)
    return names


def included(file):
    """Our headers that `file` names: {as written: path}."""
    paths = {name: [os.path.join(top, name) for top in (os.path.dirname(file), ROOT)] for name in INCLUDE.findall(text_of(file)) if name}
    return {name: next(filter(os.path.exists, places)) for name, places in paths.items() if any(map(os.path.exists, places))}


@functools.cache
def offered(header):
    """The functions, types and constants that a header and those below it name."""
    code = code_only(text_of(header))
    names = {"".join(match) for match in re.findall(r"(?<![\w.>])(\w+)\(|\b(?:struct|class|using) (\w+)|\b(k[A-Z]\w*) =", code)}
    return names.union(*map(offered, included(header).values()))


def can_be_numbered(name, file):
    """Whether `name` means the file's own thing wherever the file says it, and its includes can stand before the macro."""
    code = code_only(text_of(file))
    if re.search(rf"(?:\.|->|::){name}\b|^#\s*(?:if|define)", code, re.MULTILINE):
        return False
    return not any(name in offered(header) for header in included(file).values())


def numbered(files):
    """{file: the names that get a number in it}"""
    headers = [header for folder in {os.path.dirname(file) for file in files} for header in glob.glob(glob.escape(folder) + "/*.h")]
    count = collections.Counter(name for file in (*files, *headers) for name in declared(file))
    return {file: [name for name, what in declared(file).items() if what is None and count[name] > 1 and can_be_numbered(name, file)]
            for file in files}


def collide(some, others):
    return any(name in others and (what is None or others[name] != what) for name, what in some.items())


def groups(numbers, bytes_max):
    made = []  # [files, names, bytes]
    for file in numbers:
        names = {name: what for name, what in declared(file).items() if name not in numbers[file]}
        for group in made:
            if group[2] + len(text_of(file)) <= bytes_max and not collide(names, group[1]):
                break
        else:
            group = [[], {}, 0]
            made.append(group)
        group[0].append(file)
        group[1].update(names)
        group[2] += len(text_of(file))
    return [files for files, _, _ in made]


def include(file):
    return f'#include "{os.path.relpath(os.path.realpath(file), os.path.realpath(ROOT))}"'


def unit(name, files, numbers):
    """The file to compile for `files`. One that is there already keeps its time, so that it is not compiled again."""
    if len(files) == 1:
        return files[0]
    lines = []
    for number, file in enumerate(files):
        if numbers[file]:
            ours = included(file)
            lines += [include(ours[match[1]]) if match[1] in ours else match[0] for match in INCLUDE.finditer(text_of(file))]
        lines += [*(f"#define {own} {own}{number}  // NOLINT" for own in numbers[file]), include(file), *(f"#undef {own}" for own in numbers[file])]
    text = "\n".join(lines) + "\n"
    with open(name, "a+", encoding="utf-8") as file:
        file.seek(0)
        if file.read() != text:
            file.truncate(0)
            file.write(text)
    return name


def main(prefix, kilobytes, *files):
    cut = files.index("--") if "--" in files else len(files)
    number = 0
    for some in (files[:cut], files[cut + 1:]):
        numbers = numbered(some)
        for group in groups(numbers, int(kilobytes) * 1000):
            number += 1
            print(unit(f"{prefix}_{number}.cc", group, numbers))


if __name__ == "__main__":
    main(*sys.argv[1:])
