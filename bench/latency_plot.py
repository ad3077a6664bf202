#!/usr/bin/env python3
"""Draws a table of latency.py: two bars for each row that PostgreSQL has too. Each row has its own scale.

usage: bench/latency_plot.py < docs/benchmarks.md > docs/pictures/latency.svg
Of several tables it takes the one with the longest round trip.
"""
import re
import sys
from html import escape

TABLE = re.compile(r"^\| round trip ([\d.]+) ms \|.*\n(?:\|.*\n)+", re.MULTILINE)
NAMES, WIDTH, LABELS, BAR, GAP, HEAD = 410, 290, 190, 18, 14, 30  # pixels: three columns; the heights of a bar, a space and the heading
GREY, BLUE = "#9aa5b8", "#3b5bdb"


def chart(markdown: str) -> str:
    tables = [table for table in TABLE.finditer(markdown) if "| PostgreSQL/s |" in table[0]]
    if not tables:
        sys.exit("no chart: the input has no table of bench/latency.py with a column for PostgreSQL")
    table = max(tables, key=lambda each: float(each[1]))
    head, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in table[0].splitlines())
    theirs = head.index("PostgreSQL/s")
    ratio = head.index("ratio", theirs)
    rows = [row for row in rows if row[theirs]]
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{NAMES + WIDTH + LABELS}" height="{HEAD + len(rows) * (2 * BAR + GAP) + GAP}" '
           'font-family="sans-serif" font-size="13">', '<rect width="100%" height="100%" fill="#ffffff"/>',
           f'<text x="50%" y="{HEAD - 6}" text-anchor="middle" font-weight="bold" fill="#1c2433">'
           f'Requests per second, three nodes, {table[1]} ms round trip (each row has its own scale)</text>']
    for number, row in enumerate(rows):
        top = HEAD + GAP + number * (2 * BAR + GAP)
        bars = [(float(row[theirs].replace(",", "")), GREY, "PostgreSQL"), (float(row[1].replace(",", "")), BLUE, f"libhiqlite ({row[ratio]}x)")]
        out.append(f'<text x="{NAMES - 10}" y="{top + BAR + 4}" text-anchor="end" fill="#1c2433">{escape(row[0].replace("`", ""))}</text>')
        for place, (rate, colour, what) in enumerate(bars):
            y, width = top + place * BAR, max(1, round(WIDTH * rate / max(1, bars[0][0], bars[1][0])))
            out.append(f'<rect x="{NAMES}" y="{y}" width="{width}" height="{BAR - 2}" fill="{colour}"/>')
            out.append(f'<text x="{NAMES + width + 6}" y="{y + BAR - 5}" fill="#4a5568">{rate:,.0f}/s {what}</text>')
    return "\n".join([*out, "</svg>", ""])


if __name__ == "__main__":
    sys.stdout.write(chart(sys.stdin.read()))
