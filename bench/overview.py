#!/usr/bin/python3 -B
"""Measures and draws the chart of the README: three nodes with default settings and a round trip of 2 ms, beside PostgreSQL.

    bench/overview.py --chart docs/pictures/latency.svg                       measures, prints the tables, and draws the last one
    bench/overview.py --draw < docs/benchmarks.md > docs/pictures/latency.svg   draws that table again

The figures come from latency.py, reads.py and failover.py, which describe the methods. Their full tables are printed first.
PostgreSQL has no figure for failover, because it needs other software to choose a new primary.
"""
import dataclasses
import itertools
import re
import statistics
import sys
from html import escape
from pathlib import Path

import failover
import latency
import latency_table
import reads
from latency_postgres import Postgres
from latency_rows import ROWS
from latency_table import OURS, markdown, rate, rounded
from loopback import Failed, parser_with_build, run_main

RTT_MS = 2
TITLE = f"three nodes, default settings, round trip {RTT_MS} ms"
TABLE = re.compile(rf"^\| {TITLE} \|.*\n\|.*\n((?:\|.*\n)+)", re.MULTILINE)
LATENCY, THROUGHPUT, FAILOVER = "ms", "per second", "s"  # the units
HEADINGS = {LATENCY: ("Latency", "shorter is better", " ms"), THROUGHPUT: ("Throughput", "longer is better", "/s"),
            FAILOVER: ("Failover", "until writes resume; shorter is better", " s")}
NOTES = ("Each pair of bars has its own scale. All servers share one machine.",
         "PostgreSQL has two synchronous quorum standbys. Its clients on a follower's machine use the primary, over the network.")
NAMES, WIDTH, LABELS = 370, 280, 180  # pixels: three columns
MARGIN, BAR, GAP, HEADING = 16, 17, 10, 32  # pixels: the border; the heights of a bar, a space and a heading
INK, FAINT, RULE, GREY, BLUE = "#1c2433", "#4a5568", "#d9dee7", "#9aa5b8", "#3b5bdb"


def measure(build: Path, seconds: int, rounds: int, faults: int) -> str:
    """Each part has new servers, so that no read lease outlasts its part."""
    def measure_rows(*names: str) -> list[latency_table.Line]:
        options = latency.parse_options([str(build), "--seconds", str(seconds), "--rounds", str(rounds)])
        lines = latency.measure_delay(RTT_MS, {name: dataclasses.replace(ROWS[name], modes=("",)) for name in names}, options)
        print(latency_table.table(RTT_MS, lines), flush=True)
        return lines

    light, full = measure_rows("shop_light", "shop")
    (transaction,) = measure_rows("transaction")
    read_options = reads.parse_options([str(build), "--rtt-ms", str(RTT_MS), "--rounds", str(3 * rounds), "--probes", str(100 * rounds)])
    systems = reads.measure(read_options)
    print(reads.tables(systems, read_options), flush=True)
    fault_options = failover.parse_options([str(build), "--rtt-ms", str(RTT_MS), "--rounds", str(faults)])
    stalls = failover.measure(fault_options)
    print(failover.table(stalls, fault_options), flush=True)

    def compare(title: str, unit: str, figures: list[float]) -> list[str]:
        return [title, unit, *map(rounded, figures)]

    names, writes_per_s = (OURS, Postgres.name), read_options.writes_per_s
    return "\n".join(markdown([TITLE, "unit", *names], [
        compare("Django, 80 % reads: mean, at moderate load", LATENCY,
                [statistics.median(each.mean_ms or 0 for each in light.rounds[name]) for name in names]),
        compare(f"{reads.PAGE_READS} reads on a follower, beside {writes_per_s:g} writes/s", LATENCY,
                [systems[name].pages[reads.FOLLOWER, writes_per_s].mean_ms() for name in names]),
        compare("one `INSERT` on a follower", LATENCY, [systems[name].write_ms(reads.FOLLOWER) for name in names]),
        compare("Django, 80 % reads: requests at full load", THROUGHPUT, [rate(full.rounds[name]) for name in names]),
        compare(transaction.title, THROUGHPUT, [rate(transaction.rounds[name]) for name in names]),
        *([failover.FAULTS[name].title, FAILOVER, f"{statistics.median(stalls[name].times_ms) / 1000:.2f}", ""]
          for name in ("leader_killed", "leader_paused"))]))


def text(x: float, y: float, content: str, colour: str = INK, more: str = "") -> str:
    return f'<text x="{x}" y="{y}" fill="{colour}"{more}>{content}</text>'


def chart(page: str) -> str:
    """A row with two bars has its own scale. The single bars under one heading share theirs."""
    if not (table := TABLE.search(page)):
        raise Failed(f'the input has no table "{TITLE}"; bench/overview.py --chart FILE prints one')
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in table[1].splitlines()]
    right, y = NAMES + WIDTH + LABELS, MARGIN + 14
    out = [text(MARGIN, y, TITLE.capitalize(), more=' font-size="15" font-weight="bold"')]
    for unit, group in itertools.groupby(rows, key=lambda row: row[1]):
        heading, hint, suffix = HEADINGS[unit]
        figures = {title: [(cell, float(cell.replace(",", ""))) for cell in cells if cell] for title, _, *cells in group}
        out += [f'<rect x="{MARGIN}" y="{y + GAP}" width="{right - 2 * MARGIN}" height="1" fill="{RULE}"/>',
                text(MARGIN, y + HEADING - 2, f'<tspan font-weight="bold" fill="{INK}">{heading}</tspan> ({hint})', FAINT)]
        y += HEADING
        for title, bars in figures.items():
            longest = max(value for _, value in (bars if len(bars) > 1 else itertools.chain(*figures.values())))
            y += GAP
            out.append(text(NAMES - 10, y + len(bars) * BAR // 2 + 3, escape(title.replace("`", "")), more=' text-anchor="end"'))
            for (cell, value), (name, colour) in zip(bars, ((OURS, BLUE), (Postgres.name, GREY)), strict=False):
                width = max(1, round(WIDTH * value / (longest or 1)))
                out += [f'<rect x="{NAMES}" y="{y}" width="{width}" height="{BAR - 2}" fill="{colour}"/>',
                        text(NAMES + width + 6, y + BAR - 5, f'<tspan font-weight="bold">{cell}{suffix}</tspan> {name}', FAINT)]
                y += BAR
    y += GAP
    for note in NOTES:
        y += BAR
        out.append(text(MARGIN, y, note, FAINT, ' font-size="11"'))
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{right}" height="{y + MARGIN}" font-family="sans-serif" font-size="13">',
                      '<rect width="100%" height="100%" fill="#ffffff"/>', *out, "</svg>", ""])


def main() -> None:
    if sys.argv[1:] == ["--draw"]:  # it needs no build
        sys.stdout.write(chart(sys.stdin.read()))
        return
    parser = parser_with_build(__doc__)
    parser.add_argument("--chart", type=Path, metavar="FILE", help="writes the chart as SVG")
    parser.add_argument("--seconds", type=int, default=10, help="of each measurement of latency.py; default: 10")
    parser.add_argument("--rounds", type=int, default=3, help="of latency.py; reads.py gets 3 rounds and 100 probes for each; default: 3")
    parser.add_argument("--fault-rounds", type=int, default=20, help="of failover.py; default: 20")
    options = parser.parse_args()
    if min(options.seconds, options.rounds, options.fault_rounds) < 1:
        parser.error("--seconds, --rounds and --fault-rounds must be at least 1")
    print(table := measure(options.build, options.seconds, options.rounds, options.fault_rounds))
    if options.chart:
        options.chart.write_text(chart(table))


if __name__ == "__main__":
    run_main(main)
