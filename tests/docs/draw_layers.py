#!/usr/bin/python3 -B
"""Draws the layers that tests/tidy.py enforces, each with the folders inside it.

usage: tests/docs/draw_layers.py > docs/pictures/layers.svg
"""
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))
from tidy import LAYERS, ROWS, SIMULATED  # noqa: E402

PURPOSES = {
    "base": "results, bytes, threads, interfaces", "raft": "consensus", "wal": "the Raft log", "pages": "patches", "cache": "shared state",
    "kv": "key-value store", "net": "libuv, TLS", "vfs": "the SQLite side", "node": "replicated databases", "exec": "users' SQL",
    "client": "calls to a node", "server/backup": "backups", "server/http": "web server", "server/changes": "changed rows, webhook",
    "server/sql": "the SQL runner", "server/api": "HTTP routes", "server": "an owned node", "ext": "the extension", "cli": "the command"}
LEFT, WIDTH, HEIGHT, GAP = 16, 868, 50, 8  # pixels: the margin, a row, and the space between two boxes


def text(x: float, y: float, words: str, style: str) -> str:
    return f'<text x="{x:g}" y="{y:g}" text-anchor="middle" {style}>{words}</text>'


def box(layer: str, x: float, y: float, width: float) -> list[str]:
    inside = sorted({path.parent.name for path in (ROOT / layer).glob("*/*.*") if f"{layer}/{path.parent.name}" not in LAYERS})
    fill = "#dff1e3" if layer in SIMULATED else "#dbe7fa" if layer.startswith("server") else "#f1f1f1"
    title, folders = f'<tspan font-size="15" font-weight="bold">{layer}/</tspan>', " ".join(f"{name}/" for name in inside)
    first, second = (f"{title} {PURPOSES[layer]}", folders) if inside else (title, PURPOSES[layer])
    return [f'<rect x="{x:g}" y="{y:g}" width="{width:g}" height="{HEIGHT}" rx="5" fill="{fill}" stroke="#8a94a0"/>',
            text(x + width / 2, y + 21, first, 'fill="#111"'), text(x + width / 2, y + 40, second, 'fill="#333"')]


def main() -> None:
    height, right = len(ROWS) * (HEIGHT + GAP) + GAP, LEFT + WIDTH
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {right + 60} {height}" '
           'font-family="system-ui, sans-serif" font-size="13" role="img">',
           "<title>The layers of libhiqlite. A folder includes only from lower rows.</title>", '<rect width="100%" height="100%" fill="#fff"/>']
    for number, row in enumerate(reversed(ROWS)):
        width = (WIDTH + GAP) / len(row) - GAP
        for place, layer in enumerate(row):
            out += box(layer, LEFT + place * (width + GAP), GAP + number * (HEIGHT + GAP), width)
    out += [f'<path d="M{right + 20} {GAP}V{height - GAP}m-6 -12l6 12 6-12" fill="none" stroke="#555" stroke-width="1.5"/>',
            text(0, 0, "includes go down; green folders run unchanged in the simulator",
                 f'transform="translate({right + 34} {height / 2:g}) rotate(90)" fill="#333"'), "</svg>"]
    print("\n".join(out))


if __name__ == "__main__":
    main()
