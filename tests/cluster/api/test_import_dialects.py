"""Seeded tables, written by Python's csv, pandas and the sqlite3 shell, are imported without options (import-export.md).

Each file gives equal values, or a warning whose option gives them, or an error that names the option and changes nothing.
CSV has no types: a number equals its plain text, and empty text equals NULL. A row without any value may be skipped with a warning.
"""
import collections
import csv
import io
import json
import os
import random
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, new_seed, scaled, scenes  # noqa: E402
from harness.awkward import connect, quoted, shell  # noqa: E402
from harness.files import Files  # noqa: E402

NAMES = ["id", "name", "name", "city", "total", "größe", "unit price", "Price, net", "a;b", "in|out", "e-mail", "n", "v"]
WORDS = ["Ada", "Ben", "York", "Café", "New York", "東京", "O'Neil", "NA", "null", "true"]
AWKWARD = ["Doe, Jo", "a;b", "a|b", "a,b,c", '5" disk', '"Blue" paint', '"open', 'shut"', '"Hello"', " padded ", "a\tb", "two\nlines", "C:\\new",
           "=1+1", "#1", '{"a": 1, "b": 2}', ""]
VALUES = {
    "integer": lambda dice: dice.randint(-50, 10 ** dice.choice([1, 3, 9, 18])),
    "real": lambda dice: round(dice.uniform(-100, 2000), dice.choice([1, 2, 3, 6])),
    "exponent": lambda dice: dice.choice([1.5e-7, 2e+30, 0.5]),
    "word": lambda dice: dice.choice(WORDS),
    "awkward": lambda dice: dice.choice(AWKWARD + WORDS[:5]),
    "code": lambda dice: dice.choice(["007", "+4930", "01234", "12e3", "1" * 22, "10.0.0.1", "555 123 456", "42"]),
    "date": lambda dice: f"2026-{dice.randint(1, 12):02}-{dice.randint(1, 28):02}",
    "list": lambda dice: dice.choice(["3,10", "3,1", "4", "1,2,3", "7,20"])}
READINGS = {"quote": ["none"], "separator": [",", ";", "tab", "|"], "skip": [0]}


def make_table(dice):
    names = dice.sample(NAMES, dice.choice([1, 2, 2, 3, 4, 6]))
    if len(names) == 1:
        names = [re.sub("[,;|]", "", names[0])]  # "a;b" above "c;d" is a table of two columns to every reader
    kinds = dice.choices(sorted(VALUES), k=len(names))
    rows = [[None if row and dice.random() < 0.1 else VALUES[kind](dice) for kind in kinds] for row in range(dice.choice([1, 2, 3, 8, 130]))]
    if "list" in kinds:  # "3,10" alone is the very text of a decimal comma
        rows += [[text if kind == "list" else VALUES[kind](dice) for kind in kinds] for text in ("3,10", "3,1")]
    return names, rows


def by_csv(dice, names, rows, _):
    dialect = dice.choice([*({"dialect": each} for each in csv.list_dialects()), {"delimiter": ";"}, {"delimiter": "|"},
                           {"quoting": csv.QUOTE_NONNUMERIC}, {"delimiter": "\t", "quoting": csv.QUOTE_ALL}])
    text = io.StringIO()
    csv.writer(text, **dialect).writerows([names, *rows])
    return text.getvalue(), rows


def by_pandas(dice, names, rows, _):
    import pandas  # plain scripts/check imports this file too

    options = dice.choice([{}, {}, {"sep": "\t"}, {"sep": ";"}, {"index": False}, {"index": False, "sep": "\t"}, {"quoting": csv.QUOTE_NONNUMERIC}])
    frame = pandas.DataFrame(rows, columns=names)
    held = [[None if pandas.isna(value) else value for value in row] for row in frame.itertuples(index=options.get("index", True))]
    return frame.to_csv(**options), held


def by_sqlite3(dice, names, rows, files):
    modes = [["-csv"], ["-csv", "-separator", ";"], ["-csv", "-separator", "\t"]]
    texts = "".join(value for row in [names, *rows] for value in row if isinstance(value, str))
    # These two have no quoting, so they cannot write their separator or a line end. With one column they look like CSV.
    modes += [[mode] for mode, separator in (("-tabs", "\t"), ("-list", "|")) if len(names) > 1 and not {separator, "\n"} & set(texts)]
    path = files.path()
    db = connect(path)
    db.executescript(f"PRAGMA synchronous = OFF; CREATE TABLE t({', '.join(f'c{i}' for i in range(len(names)))})")
    db.executemany(f"INSERT INTO t VALUES ({', '.join('?' * len(names))})", rows)
    db.commit()
    db.close()
    select = ", ".join(f"c{i} AS {quoted(name)}" for i, name in enumerate(names))
    return shell(path, "-header", *dice.choice(modes), f"SELECT {select} FROM t").decode(), rows


def is_equal(got, wanted):
    if wanted is None or wanted == "":
        return got is None or got == ""
    if isinstance(wanted, str):
        return str(got) == wanted
    try:
        return (type(wanted)(got) if isinstance(got, str) else got) == wanted
    except ValueError:
        return False


def has_value(row):
    return any(value not in (None, "") for value in row)


def read(files, text, **options):
    """Returns the answer, and the rows or None."""
    status, body = files.ask("import", text, table="t", **options)
    said = json.loads(body)
    if status != 200:
        assert status == 400 and "no such table" in files.refusal("export", table="t"), (text[:400], said)
        return said, None
    got = [list(row.values()) for row in json.loads(files.http("export", table="t", format="json"))]
    files.load("DROP TABLE t;")
    return said, got


def are_equal(text, said, got, wanted):
    if any("an empty row" in warning for warning in said["warnings"]):
        got, wanted = list(filter(has_value, got)), list(filter(has_value, wanted))
    if list(map(len, got)) != list(map(len, wanted)):
        return False
    pairs = [pair for rows in zip(got, wanted, strict=True) for pair in zip(*rows, strict=True)]
    is_numeric = not any(isinstance(value, str) and isinstance(was, int | float) for value, was in pairs)
    return (is_numeric or text.startswith('"')) and all(is_equal(*pair) for pair in pairs)  # only quotes make text of a number


def advice_helps(files, text, wanted, warnings, **options):
    """Whether a user gets equal values who sets only the options that warnings name."""
    for name in (name for name in READINGS if name not in options and f"`{name}`" in " ".join(warnings)):
        for value in READINGS[name]:
            more = {**options, name: value}
            said, got = read(files, text, **more)
            if got is not None and (are_equal(text, said, got, wanted) or advice_helps(files, text, wanted, said["warnings"], **more)):
                return True
    return False


def check_seed(files, seed):
    """Returns the writer and whether the file needs no option."""
    dice = random.Random(seed)
    write = dice.choice([by_csv, by_pandas, by_sqlite3])
    text, wanted = write(dice, *make_table(dice), files)
    said, got = read(files, text)
    context = (f"seed {seed}", text[:400], said)
    if got is None:
        assert re.search("`(separator|quote|decimal|skip)`", said["error"]), context
        return write.__name__, False
    is_right = are_equal(text, said, got, wanted)
    assert is_right or advice_helps(files, text, wanted, said["warnings"]), (got[:8], wanted[:8], *context)
    return write.__name__, is_right


def written_by_others(workspace):
    cluster = Cluster(workspace, 1).start().wait_healthy()
    files = Files(workspace, cluster)
    files.load("CREATE TABLE other(a);")
    first = new_seed()
    counts = collections.Counter(check_seed(files, seed) for seed in range(first, first + scaled(450, 5000, 30_000)))
    for writer in ("by_csv", "by_pandas", "by_sqlite3"):
        print(f"{writer}: {counts[writer, True]} equal, {counts[writer, False]} need an option")
        assert counts[writer, True] > 10 * counts[writer, False], counts
    cluster.stop()


SCENES = scenes(written_by_others, outside=True)
