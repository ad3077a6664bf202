#!/usr/bin/env python3
"""Draws rows that hiqlite_bench printed: two bars for each, what it is compared with and ours. Each row has its own scale.

usage: bench/run_cluster.py | bench/plot.py > docs/pictures/cluster.svg
It takes the first four rows of its input, so docs/benchmarks.md works as input too.
"""
import re
import sys
from html import escape

ROW = re.compile(r"^(?P<name>.+?)\s{2,}(?P<other>\S.*?)\s+(?P<a>[\d.]+)/s\s+(?P<ours>\S+)\s+(?P<b>[\d.]+)/s\s+ratio (?P<ratio>[\d.]+)$")
NAMES, WIDTH, BAR, GAP = 240, 290, 18, 14  # pixels: the column of names, the longest bar, the height of a bar, the space between rows
COLOURS = {"other": "#9aa5b8", "ours": "#3b5bdb"}


def main():
    rows = [match for match in map(ROW.match, sys.stdin.read().splitlines()) if match][:4]
    if not rows:
        sys.exit("plot.py: no row of hiqlite_bench came in; see --help in the file's head")
    height = len(rows) * (2 * BAR + GAP) + GAP
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{NAMES + WIDTH + 230}" height="{height}" font-family="sans-serif" font-size="13">',
           '<rect width="100%" height="100%" fill="#ffffff"/>']
    for number, row in enumerate(rows):
        top = GAP + number * (2 * BAR + GAP)
        longest = max(float(row[part]) for part in "ab")
        other = "SQLite, 1 connection" if row["other"] == "local" else row["other"]
        out.append(f'<text x="{NAMES - 10}" y="{top + BAR + 4}" text-anchor="end" fill="#1c2433">{escape(row["name"])}</text>')
        for place, (part, colour, what) in enumerate((("a", "other", other), ("b", "ours", f"replicated ({row['ratio']}x)"))):
            rate, y = float(row[part]), top + place * BAR
            width = max(1, round(WIDTH * rate / longest))
            out.append(f'<rect x="{NAMES}" y="{y}" width="{width}" height="{BAR - 2}" fill="{COLOURS[colour]}"/>')
            out.append(f'<text x="{NAMES + width + 6}" y="{y + BAR - 5}" fill="#4a5568">{rate:,.0f}/s {escape(what)}</text>')
    print("\n".join([*out, "</svg>"]))


if __name__ == "__main__":
    main()
