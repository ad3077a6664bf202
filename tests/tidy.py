#!/usr/bin/python3 -B
"""Rules of the tree that no compiler checks: layers, banned calls, lengths, dead files, comments, citations.

Run by .ci/run and by hand: tests/tidy.py [--notes] [folder or file ...]. Prints `file:line: rule: what; the fix`, exit 1 when
there is any. A line may claim an exception, with its reason:   // tidy: allow(<rule>) why
--notes also lists files that are getting long. tests/house/tidy_test.py breaks every rule once.
"""
import collections
import functools
import os
import re
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.append(os.path.join(ROOT, "scripts"))
from cpp_text import code_only  # noqa: E402

LENGTH_MAX = 800
LENGTH_NOTED = 400
COLUMNS_MAX = 150
FILES_MAX = 40  # source files directly in one folder

# The layers, lowest first (ARCHITECTURE 3). A folder includes only from itself and from lower rows. A folder below one that stands here
# belongs to it, unless it stands here too. bench/ and tests/ may include everything.
ROWS = [["base"], ["raft", "wal", "pages", "cache", "kv", "net"], ["vfs"], ["node"], ["exec"], ["client"], ["server/backup"],
        ["server/http", "server/changes", "server/sql"], ["server/api"], ["server"], ["ext"], ["cli"]]
LAYERS = {folder: [lower for below in ROWS[:number] for lower in below] for number, row in enumerate(ROWS) for folder in row}
LAYERS["vfs"] = ["base", "pages"]  # it knows no consensus
LAYERS["server/http"] = ["base", "net"]  # it knows no node, and runs no SQL
FOLDERS = [*LAYERS, "bench", "tests"]
# R1: these run unchanged in the simulator, on virtual time.
SIMULATED = ["raft", "wal", "pages", "cache", "kv", "node"]

CODE = (".c", ".cc", ".h")
TEXT = CODE + (".py", ".sh", ".cmake", ".md", ".sql", ".txt", ".toml", ".json", ".map", ".yml", ".yaml")
SKIPPED_DIRS = {".git", "build", "node_modules", "hiqlite-data", "__pycache__"}


def outside(*folders):
    return lambda path: not in_folder(path, *folders)


def inside(*folders):
    return lambda path: in_folder(path, *folders)


def everywhere(_path):
    return True


def in_folder(path, *folders):
    return any(path == folder or path.startswith(folder + "/") for folder in folders)


# The library runs in its host's locale. The command line sets none.
IN_HOST_LOCALE = outside("base/text/c_locale.cc", "cli", "tests", "bench")
LOCALE_CALLS = """tolower toupper towlower towupper isalpha isalnum islower isupper isspace isblank isprint isgraph ispunct iscntrl strcasecmp
    strncasecmp strcasestr strcoll strxfrm fnmatch regcomp strtod strtof strtold stod stof stold atof strftime strptime strerror strerror_r
    gai_strerror strsignal setlocale uselocale localeconv nl_langinfo mbstowcs wcstombs mbrtowc"""
LOCALE_FIX = "it follows the host's locale: use base/text/ascii.h or base/text/c_locale.h"
FLOAT_FORMAT = re.compile(r"""(?<!\w)v?(?:s|sn|f|d|as)?(?:printf|scanf)\s*\([^;]*?"[^"\n]*%(?:'|[-+#\d.*]*[lL]?[aefgAEFG])""")

# (rule, pattern over code without comments and strings, where it holds, what to write instead)
BANNED = [
    ("throw", r"\bthrow\b", everywhere, "return base::Result (base/result.h)"),
    ("sleep", r"\bsleep_(?:for|until)\b|(?<![\w.>:])(?:::)?(?:usleep|nanosleep|clock_nanosleep|sleep)\s*\(",
     outside("base/fault.cc"),  # where delay_ms= is made
     "wait for the condition itself, with a deadline (base::CondVar, Lane::post_at)"),
    ("sprintf", r"\bv?sprintf\s*\(", everywhere, "snprintf, or std::string"),
    ("strcpy", r"\b(?:strcpy|strcat|strncpy|strncat|stpcpy|gets)\s*\(", everywhere, "std::string, or memcpy with a checked size"),
    ("rand", r"(?<![\w.>])(?:std::|::)?(?:s?rand|drand48)\s*\(|\bstd::random_device\b|(?<!\w)::random\s*\(", everywhere,
     "Env::random() (base/env.h); in tests a seeded generator whose seed is printed"),
    ("time", r"(?<![\w.>:])(?:std::|::)?time\s*\(|\b(?:gettimeofday|localtime|gmtime|ctime|asctime)\s*\(", everywhere,
     "Env::now() or Env::wall_clock(); gmtime_r to format"),
    ("system", r"(?<![\w.>])(?:std::|::)?(?:system|popen)\s*\(", outside("tests", "bench"), "posix_spawn with an argument list"),
    ("setjmp", r"\b(?:setjmp|longjmp)\s*\(", everywhere, "return base::Result"),
    ("assert", r"(?<![\w.])assert\s*\(", everywhere, "CHECK (base/check.h): it is on in release; in tests ASSERT_*/EXPECT_*"),
    ("namespace", r"\busing\s+namespace\b", everywhere, "name what you use"),
    ("thread", r"\bstd::(?:thread|jthread|async)\b(?!::(?:id|hardware_concurrency)\b)|\bpthread_create\b",
     outside("base", "net", "tests", "bench"), "a base::Lane (base/lane.h)"),
    ("mutex", r"\bstd::(?:(?:recursive_|shared_|timed_)*mutex|lock_guard|unique_lock|scoped_lock|shared_lock|condition_variable\w*)\b",
     outside("base/mutex.h"), "base::Mutex, MutexLock, CondVar (base/mutex.h): they carry thread-safety annotations"),
    ("print", r"(?<![\w.>:])(?:std::)?(?:printf|puts|putchar|vprintf)\s*\(|\bstd::(?:cout|cerr|clog)\b|\bfprintf\s*\(\s*std(?:out|err)\b",
     outside("cli", "tests", "bench", "packages/c/example.c"), "return the error, or base::log (base/log.h): we are a guest in this process"),
    ("exit", r"(?<![\w.>:])(?:std::|::)?(?:exit|_exit|quick_exit|_Exit)\s*\(", outside("cli", "tests", "bench", "packages/c/example.c"),
     "return an error: the process is the host's"),
    ("signal", r"(?<![\w.>:])(?:std::|::)?(?:signal|sigaction)\s*\(", outside("cli", "tests", "bench"),
     "the host's handlers are never touched (R2); lanes block signals"),
    ("atexit", r"(?<![\w.>])(?:std::|::)?(?:atexit|on_exit|at_quick_exit)\s*\(", outside("ext/lifecycle.cc", "tests"),
     "ext/lifecycle.h: one handler for everything of ours"),
    ("atfork", r"\bpthread_atfork\s*\(", outside("base/os/descriptors.cc", "ext/lifecycle.cc", "vfs", "tests"),
     "ext/lifecycle.h, or base/os/descriptors.h for descriptors"),
    ("json", r"\b\w*[jJ]son(?:<[^;()]*>)?::(?:parse|accept|from_(?:cbor|msgpack|ubjson|bjdata|bson))\b|\b(?:sax_parse|json_sax|json_literals)\b"
             r"|(?<![\w.])_json\b|\bnlohmann::(?:json|ordered_json|basic_json)\b|(?:\.|->)dump\s*\(",
     outside("base/text/json.h", "base/text/json.cc", "tests"),
     "base::Json, read_json() and dump_json() (base/text/json.h), or scan_json(): they have limits, and are compiled once"),
    ("private", r"\bnlohmann::detail\b|\btoml::(?:v\d+::)?impl\b|\buv__\w+", everywhere, "use the library's public interface"),
    ("message", r"(?:\.|->)message\)?\s*(?:\.\s*(?:r?find\w*|starts_with|ends_with|contains|compare|substr)\b|[!=]= {3})"  # a literal is blank here
                r"|\b(?:strstr|strn?cmp|sscanf|regex_\w+|contains_ignoring_case)\s*\([^;,]*(?:\.|->)message\b",
     outside("base/text/error_text.cc", "tests", "bench"), "the words of an error are for people: give it a fact (base/error_facts.h)"),
    ("locale", rf"(?<![\w.>:])(?:std::|::)?(?:{'|'.join(LOCALE_CALLS.split())})\b", IN_HOST_LOCALE, LOCALE_FIX),
    ("cxx20", r"\bstd::(?:format|expected|ranges|views|source_location)\b", everywhere, "not in both g++ 12 and clang 14 with libstdc++ 12"),
]
# Those patterns are slow, because they begin with no literal. Every match contains one of these texts, so a file without them is not searched.
HINTS = {rule: texts.split() for rule, texts in {
    "throw": "throw", "sleep": "sleep", "sprintf": "sprintf", "strcpy": "strc strnc stpcpy gets", "rand": "rand", "time": "time",
    "system": "system popen", "setjmp": "jmp", "assert": "assert", "namespace": "using", "locale": LOCALE_CALLS,
    "thread": "::thread ::jthread ::async pthread_create", "mutex": "::mutex _mutex ::lock_guard _lock ::condition_variable",
    "print": "printf puts putchar ::cout ::cerr ::clog", "exit": "exit Exit", "signal": "signal sigaction", "atexit": "exit", "atfork": "atfork",
    "json": "::parse ::accept ::from_ sax json_literals _json nlohmann dump", "cxx20": "::format ::expected ::ranges ::views ::source_location",
    "private": "::detail ::impl uv__", "message": ".message >message",
}.items()}

# (rule, pattern of the included name, where it is banned, the fix)
BANNED_INCLUDES = [
    ("sqlite", r"sqlite3\.h", outside("tests", "bench", "cli", "packages/c/example.c"),
     "include base/sqlite.h: everything goes through the host's table of routines"),
    ("sqlite", r"sqlite3ext\.h", outside("base/sqlite.h", "tests"), "include base/sqlite.h"),
    ("seam", r"base/sqlite\.h|uv\.h|openssl/.*|thread|future|chrono|condition_variable|fstream|iostream|filesystem|fcntl\.h|unistd\.h"
             r"|sys/socket\.h|time\.h|ctime|base/thread_lane\.h", inside(*SIMULATED),
     "this folder runs in the simulator: files, time, threads and peers only through base/env.h, lane.h, transport.h (R1)"),
    ("cxx20", r"ranges|format|expected|source_location", everywhere, "not in both g++ 12 and clang 14 with libstdc++ 12"),
    ("heavy", r"spdlog/.*|msgpack\.hpp", everywhere, "costs up to 45 s per file to compile: base/log.h, or the C interface"),
    ("json", r"nlohmann/json\.hpp", lambda path: path.endswith(".h"), "include base/text/json.h here, and the library in the .cc that needs it"),
    ("json", r"(?:rapidjson|json-c|jsoncpp|json|cjson|boost/json)/.*|(?:simdjson|jansson|yyjson)\.h|boost/json\.hpp", everywhere,
     "base/text/json.h is the one JSON reader"),
    ("assert", r"cassert|assert\.h", everywhere, "CHECK (base/check.h)"),
]

# What the precompiled headers bring (HQL_COMMON_HEADERS in CMakeLists.txt): the compiler does not notice that a file forgot them.
PRECOMPILED = {header: re.compile(rf"std::(?<!\wstd::)(?:{'|'.join(names.split())})\b") for header, names in {
    "algorithm": "all_of any_of none_of sort stable_sort find find_if count count_if min max minmax clamp copy copy_n copy_if fill fill_n equal "
                 "remove_if unique lower_bound upper_bound binary_search reverse rotate transform mismatch search max_element min_element "
                 "for_each generate is_sorted shuffle partition merge set_difference set_intersection includes nth_element",
    "array": "array to_array",
    "atomic": r"atomic\w* memory_order\w*",
    "chrono": "chrono",
    "condition_variable": r"condition_variable\w*",
    "cstdint": r"u?int(?:8|16|32|64|ptr|max)_t",
    "cstring": "memcpy memcmp memset memmove memchr strlen strcmp strncmp strchr strrchr strstr strerror",
    "deque": "deque",
    "functional": "function bind ref cref hash less greater invoke",
    "map": "map multimap",
    "memory": "unique_ptr shared_ptr weak_ptr make_unique make_shared enable_shared_from_this",
    "mutex": "mutex lock_guard unique_lock scoped_lock call_once once_flag",
    "optional": "optional nullopt make_optional",
    "set": "set multiset",
    "span": "span as_bytes as_writable_bytes",
    "string": "string to_string getline stoi stol stoul stoull",
    "string_view": "string_view",
    "utility": "move pair exchange swap forward make_pair",
    "variant": "variant get_if holds_alternative visit monostate",
    "vector": "vector",
}.items()}
USING = re.compile(r"^using (?:\w+::)+(\w+);", re.MULTILINE)

# Words that tie the text to one machine. A machine path is one below a home or work folder.
MACHINE = re.compile(r"/(?<![\w.~-]/)(?:work|root|home)/\w")

# Citations of the documentation: `ARCHITECTURE 6.1 and 7`, `formats.md, "Wire", "Local socket"`. They may go on in the next line of a comment.
ARCHITECTURE = "docs/internals/architecture.md"
SUBSYSTEM = re.compile(r"^\| \d[\d., ]* \| \[[^]]+\]\(([\w-]+\.md)\)", re.MULTILINE)  # a row of its table of pages
GAP = r"[\s/#*]+"
SECTIONS = re.compile(rf"\bARCHITECTURE{GAP}(\d+(?:\.\d+)?(?:(?:,|{GAP}and){GAP}\d+(?:\.\d+)?)*)")
PAGES = re.compile(rf"(?<![\w/-])((?:\w+/)*[\w-]+\.md)(?:,{GAP}(\"[^\"]+\"(?:(?:,|{GAP}and){GAP}\"[^\"]+\")*))?")

ALLOW = re.compile(r"tidy: allow\((\w+)\)\s+\S")
INCLUDE = re.compile(r'^\s*#\s*include\s+(?:"([^"]+)"|<([^>]+)>)')


class Report:
    def __init__(self):
        self.findings = []
        self.notes = []

    def add(self, path, line, rule, what, lines=None):
        if lines is not None and 0 < line <= len(lines):
            allowed = ALLOW.search(lines[line - 1])
            if allowed and allowed.group(1) == rule:
                return
        self.findings.append(f"{path}:{line}: {rule}: {what}")


@functools.cache
def layer_of(path):
    return max((folder for folder in FOLDERS if in_folder(path, folder)), key=len, default=None)


@functools.cache
def banned_includes(name):
    return [(rule, holds, fix) for rule, pattern, holds, fix in BANNED_INCLUDES if re.fullmatch(pattern, name)]


def check_includes(report, path, lines):
    folder = layer_of(path)
    for number, line in enumerate(lines, 1):
        match = "#" in line and INCLUDE.match(line)
        if not match:
            continue
        name = match.group(1) or match.group(2)
        for rule, holds, fix in banned_includes(name):
            if holds(path):
                report.add(path, number, rule, f"includes {name}; {fix}", lines)
        if match.group(1) is None:
            continue
        target = layer_of(name)
        if "/" not in name and folder == "tests":
            continue  # the header beside a test
        if "/" not in name:
            report.add(path, number, "layer", f'"{name}" without its folder; write "{os.path.dirname(path)}/{name}"', lines)
        elif folder in LAYERS and target != folder and target in FOLDERS and target not in LAYERS[folder]:
            allowed = ", ".join(LAYERS[folder]) or "nothing"
            report.add(path, number, "layer", f"{folder}/ may not include {target}/ (allowed: {allowed}); "
                       f"join them in a folder above, or move the seam into a folder below", lines)


def check_needs(report, tree):
    """A file includes what it uses of the precompiled headers, itself or by a header of ours, and has no `using` for nothing."""
    files = {path: [match for match in map(INCLUDE.match, text.splitlines()) if match] for path, text in tree.items() if path.endswith((".cc", ".h"))}

    @functools.cache
    def direct(path):
        """The system headers and the headers of ours that the file itself includes."""
        own = {match[1] for match in files[path] if match[1]}
        beside = {os.path.normpath(os.path.join(os.path.dirname(path), name)) for name in own}
        return {match[2] for match in files[path]}, {header for header in own | beside if header in files}

    @functools.cache
    def included(path):
        """By the file and by the headers of ours that it includes."""
        system, todo, seen = set(), [path], {path}
        while todo:
            others, own = direct(todo.pop())
            system |= others
            todo += own - seen
            seen |= own
        return system

    for path in files:
        code, lines = code_only(tree[path]), tree[path].splitlines()
        for header, names in PRECOMPILED.items():
            if header not in included(path) and (match := names.search(code)):
                report.add(path, code.count("\n", 0, match.start()) + 1, "include", f"{match[0]} without #include <{header}>; add it", lines)
        for match in USING.finditer(code) if path.endswith(".cc") else ():
            if len(re.findall(rf"{match[1]}\b(?<!\w{match[1]})", code)) == 1:
                report.add(path, code.count("\n", 0, match.start()) + 1, "using", f"{match[1]} is not used; remove the line", lines)


def check_code(report, path, text, lines):
    check_includes(report, path, lines)
    stripped = code_only(text)
    stripped_lines = stripped.splitlines()
    for rule, pattern, holds, fix in BANNED:
        if not holds(path) or not any(hint in stripped for hint in HINTS[rule]):
            continue
        for match in re.finditer(pattern, stripped):
            number = stripped.count("\n", 0, match.start()) + 1
            if stripped_lines[number - 1].lstrip().startswith("#"):
                continue
            found = match.group(0).rstrip("({ \t")
            report.add(path, number, rule, f"{found} is banned; {fix}", lines)
    if IN_HOST_LOCALE(path) and ("printf" in stripped or "scanf" in stripped):
        for match in FLOAT_FORMAT.finditer(text):
            number = text.count("\n", 0, match.start()) + 1
            if re.search("printf|scanf", stripped_lines[number - 1]):
                report.add(path, number, "locale", f"this number format is banned; {LOCALE_FIX}", lines)
    if path.endswith(".h") and not re.search(r"^#pragma once$", text, re.MULTILINE):
        report.add(path, 1, "once", "a header without #pragma once; add it below the opening comment")
    if not re.match(r"//|/\*", text):
        report.add(path, 1, "opening", "no opening comment; say what the file is for, who calls it, on which thread, and its format")


def check_text(report, path, text, lines):
    if text and not text.endswith("\n"):
        report.add(path, len(lines), "newline", "no newline at the end of the file; add one")
    code = path.endswith(CODE + (".py",))
    for number, line in enumerate(lines, 1):
        if line != line.rstrip():
            report.add(path, number, "space", "trailing whitespace; remove it", lines)
        if "\t" in line and code:
            report.add(path, number, "space", "a tab; use spaces", lines)
        if code and len(line) > COLUMNS_MAX:
            report.add(path, number, "columns", f"{len(line)} columns, at most {COLUMNS_MAX}; break the line", lines)
        if "/" in line and MACHINE.search(line):
            report.add(path, number, "machine", "a path of one machine; use a relative path or a temporary folder", lines)
    if code and len(lines) > LENGTH_MAX:
        report.add(path, len(lines), "length", f"{len(lines)} lines, at most {LENGTH_MAX}; split it by what it is about")
    elif code and len(lines) > LENGTH_NOTED:
        report.notes.append(f"{path}: {len(lines)} lines (usual: up to {LENGTH_NOTED})")


def check_scripts(report, path, lines):
    first = lines[1] if len(lines) > 1 and lines[0].startswith("#!") else (lines[0] if lines else "")
    if path.endswith(".py"):
        if not first.startswith(('"""', "#")):
            report.add(path, 1, "opening", 'no opening comment; begin with a docstring that says what the script is for')
        for number, line in enumerate(lines, 1):
            if "sleep" in line and re.search(r"\btime\.sleep\(", line):
                report.add(path, number, "sleep", "time.sleep is banned; wait for the condition itself, with a deadline", lines)
    elif os.path.basename(path) != "CMakeLists.txt" and not first.startswith("#"):
        report.add(path, 1, "opening", "no opening comment; say what the file is for")


def check_citations(report, tree):
    """Every cited page exists, with the headings that are cited by name; so does every section of the architecture that is cited by number."""
    headings = {path: {title.replace("`", "") for title in re.findall(r"^#+ (.*)$", text, re.MULTILINE)}
                for path, text in tree.items() if path.endswith(".md")}
    subsystems = [f"{os.path.dirname(ARCHITECTURE)}/{name}" for name in SUBSYSTEM.findall(tree.get(ARCHITECTURE, ""))]
    numbers = {title.split(" ")[0].rstrip(".") for page in (ARCHITECTURE, *subsystems) for title in headings.get(page, ())}

    for path, text in sorted(tree.items()):
        lines = text.splitlines()

        def unknown(match, what):
            report.add(path, text.count("\n", 0, match.start()) + 1, "citation", f"{what}; cite the one that says it", lines)

        for match in SECTIONS.finditer(text) if "ARCHITECTURE" in text else ():
            for number in re.findall(r"\d+(?:\.\d+)?", match.group(1)):
                if number not in numbers:
                    unknown(match, f"{ARCHITECTURE} has no section {number}")
        for match in PAGES.finditer(text) if ".md" in text else ():
            name, titles = match.groups()
            page = next((page for page in headings if f"/{page}".endswith(f"/{name}")), None)
            if page is None and (name.startswith("docs/") or titles or path.endswith(CODE)):
                unknown(match, f"there is no page {name}")
            for title in re.findall(r'"[^"]+"', re.sub(GAP, " ", titles)) if page and titles else ():
                if title.strip('"') not in headings[page]:
                    unknown(match, f"{page} has no section {title}")


LOOP = re.compile(r"foreach\((\w+)\s+([^()]*)\)(.*?)endforeach\(", re.DOTALL)


def expand_loops(listing):
    """The listing with the body of every foreach over plain words once per word."""
    def expand(match):
        return "\n".join(match.group(3).replace("${%s}" % match.group(1), word) for word in match.group(2).split())
    return (LOOP.sub(expand, listing) + listing).replace("${CMAKE_CURRENT_SOURCE_DIR}/", "")


def check_listed(report, tree):
    """Every source stands in the CMakeLists.txt of its folder or of one above. tests/house/test_selection.py checks the Python tests."""
    listings = {path: expand_loops(text) for path, text in tree.items() if os.path.basename(path) == "CMakeLists.txt"}

    def listing_of(path):
        folder = os.path.dirname(path)
        while folder:
            candidate = folder + "/CMakeLists.txt"
            if candidate in listings:
                return candidate
            folder = os.path.dirname(folder)
        return "CMakeLists.txt" if "CMakeLists.txt" in listings else None

    for path in sorted(tree):
        if not in_folder(path, *FOLDERS) or not path.endswith((".c", ".cc")):
            continue
        listing = listing_of(path)
        name = path[len(os.path.dirname(listing)):].lstrip("/") if listing else path
        if any("${CMAKE_SOURCE_DIR}/" + path in text for text in listings.values()):
            continue
        if listing and re.search(rf"(?<![\w/.]){re.escape(name)}(?![\w.])", listings[listing]):
            continue
        what = "a test that never runs" if in_folder(path, "tests") else "a file that nobody compiles"
        report.add(path, 1, "listed", f"{what}: not in {listing or 'any CMakeLists.txt'}; add it or remove it")
    listed_above = listings.get("CMakeLists.txt", "")
    for path in listings:
        folder = os.path.dirname(path)
        if folder and not re.search(rf"(?<![\w/]){re.escape(folder)}(?![\w/])", listed_above):
            parent = os.path.dirname(folder)
            above = listings.get(parent + "/CMakeLists.txt", "")
            if not re.search(rf"add_subdirectory\({re.escape(os.path.basename(folder))}\b", above):
                report.add(path, 1, "listed", f"no CMakeLists.txt above adds {folder}; add it to the list of folders in CMakeLists.txt")


def check_folders(report, tree):
    sources = collections.Counter(os.path.dirname(path) for path in tree if path.endswith(CODE + (".py",)))
    for folder, count in sorted(sources.items()):
        if count > FILES_MAX:
            report.add(folder, 1, "folder", f"{count} source files, at most {FILES_MAX}; group them in folders by subject")


def is_script(path, text):
    return path.endswith((".py", ".sh", ".cmake")) or os.path.basename(path) == "CMakeLists.txt" or text.startswith("#!")


def check_tree(tree):
    """`tree`: path relative to the root -> text. The one entry for the tests."""
    report = Report()
    for path, text in sorted(tree.items()):
        lines = text.splitlines()
        check_text(report, path, text, lines)
        if path.endswith(CODE):
            check_code(report, path, text, lines)
        elif is_script(path, text):
            check_scripts(report, path, lines)
    check_needs(report, tree)
    check_listed(report, tree)
    check_folders(report, tree)
    check_citations(report, tree)
    return report


def read_tree(root):
    tree = {}
    for folder, dirs, files in os.walk(root):
        dirs[:] = sorted(name for name in dirs if name not in SKIPPED_DIRS)
        for name in files:
            path = os.path.relpath(os.path.join(folder, name), root)
            in_scripts = in_folder(path, "scripts", ".ci")
            if not (name.endswith(TEXT) or in_scripts):
                continue
            with open(os.path.join(folder, name), encoding="utf-8", errors="replace") as file:
                tree[path] = file.read()
    return tree


def main(arguments):
    wanted = [os.path.relpath(os.path.abspath(argument), ROOT) for argument in arguments if not argument.startswith("--")]
    report = check_tree(read_tree(ROOT))
    findings = [line for line in report.findings if not wanted or in_folder(line.split(":")[0], *wanted)]
    for line in findings:
        print(line)
    if "--notes" in arguments:
        for note in report.notes:
            print("note:", note)
    print(f"tidy: {len(findings)} finding(s)" if findings else "tidy: clean")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
