"""The state after the last write: equal on all nodes, sound for stock sqlite3, and equal to what the continuous backup restores."""
import json
import os

from harness import PATIENCE, Server, read_plain, wait_until

ROWS = """SELECT json_object(
    'list', (SELECT json_group_object(key, words) FROM lists),
    'insert', (SELECT json_group_object(key, n) FROM (SELECT key, count(*) AS n FROM inserts GROUP BY key)),
    'increments', (SELECT json_group_object(word, n) FROM (SELECT * FROM increments ORDER BY rowid)),
    'tally', (SELECT n FROM tally),
    'total', (SELECT n FROM total))"""
SHARED = """SELECT json_object(
    'cache', (SELECT json_group_object(key, hql_cache_get('c', key)) FROM hql_cache_keys('c')),
    'counter', (SELECT json_group_object(name, value) FROM hql_counters),
    'topic', (SELECT json_group_object(topic, last_number) FROM hql_topics))"""


def rows_of(path, report):
    if (found := read_plain(path, "PRAGMA integrity_check")) != ["ok"]:
        report.violation("integrity_check", f"{path}: {found}")
    return json.loads(read_plain(path, ROWS)[0])


def state_of(server, report):
    server.execute("SELECT hql_barrier()")
    return rows_of(server.file(), report) | json.loads(server.execute(SHARED).stdout)


def compare(kind, name, state, expected, report):
    for part, values in state.items():
        if values != expected[part]:
            keys = [key for key in values | expected[part] if values.get(key) != expected[part].get(key)] if isinstance(values, dict) else values
            report.violation(kind, f"{name} differs from node 1 in {part}: {keys}")


def agreed_state(nodes):
    """{model: {key: value}} with the increments, their counter, and the number of joined transactions."""
    report = nodes.report
    first, *others = (state_of(node.server, report) for node in nodes.all)
    for node, state in zip(nodes.all[1:], others, strict=True):
        compare("nodes differ", f"node {node.id}", state, first, report)
    digests = [sorted((each["name"], each["digest"]) for each in node.status()["databases"]) for node in nodes.all]
    if any(each != digests[0] for each in digests):
        report.violation("nodes differ", f"digests: {digests}")
    totals = {model: first[model].get("total") for model in ("cache", "counter", "topic")}
    if set(totals.values()) != {first["total"]}:
        report.violation("a transaction was applied in part", f"the row counts {first['total']} joined transactions, but {totals}")
    return first


def check_backup(nodes, expected):
    """Restores into a file, and into a new node, which gets caches and counters too."""
    report, first = nodes.report, nodes.all[0]
    last = int(first.ask("SELECT hql_barrier()"))
    wait_until(lambda: (nodes.leader().status()["backup"]["log_index"] or 0) >= last, f"the backup of the log to reach entry {last}")
    path = os.path.join(nodes.folder, "restored.db")
    patience = 4 * PATIENCE + nodes.clock.now() / 1e9  # a restore replays the log of the whole run
    first.server.run("restore", "-o", path, timeout=patience)
    compare("the backup differs", "the restored file", rows_of(path, report), expected, report)

    server = Server(os.path.join(nodes.folder, "restored.toml"), os.path.join(nodes.folder, "restored"), 1)
    with open(server.config, "w", encoding="utf-8") as file:
        file.write(f'data_dir = "restored"\nlisten_addr_api = "none"\nbackup_dir = "{nodes.backup_dir}"\nbackup_restore = "latest"\n')
    server.start()
    try:
        wait_until(lambda: "HQL_BUSY" not in server.execute("SELECT n FROM total", check=False).stderr, "the restore", patience)
        state = state_of(server, report)
        del state["topic"]  # a backup promises no topics
        state["counter"] = {name: n for name, n in state["counter"].items() if not name.startswith("hiqlite:restored:")}  # the node's own
        compare("the backup differs", "the restored node", state, expected, report)
    finally:
        server.kill()
