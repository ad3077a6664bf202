"""One row for each operation that users can ask for, with the entry points that offer it.

Each cell has its own key, so all cells share one cluster. In a row, $k is that key, $db the cell's database, $other a database named after
the key, $dir the workspace, and $v the result of the row's setup. The database has a table t(k).
"""
import dataclasses

WITH_FILES = ("owner", "attached", "launcher")
ON_NODE = (*WITH_FILES, "exec")
LIBRARY = (*ON_NODE, "remote")
HTTP = ("rqlite", "hrana")
ANY = (*LIBRARY, *HTTP)
PLAIN = (*ON_NODE, *HTTP, "shell")

# The kinds of operations.
WRITE = "write"  # changes the cell's database
COMMAND = "command"  # changes what all databases share
SESSION = "session"  # its effect ends with the connection
BESIDE = "beside"  # a change that may need no log entry
QUERY = "query"  # reads the cell's database
LOOKUP = "lookup"  # reads what all databases share
LISTING = "listing"  # the same, but may answer without a quorum
LOCAL = "local"  # promises no freshness
NODE = "node"  # about the node; needs no quorum
CHANGES = (WRITE, COMMAND, BESIDE)
FRESH_READS = (QUERY, LOOKUP, LISTING)


@dataclasses.dataclass(frozen=True)
class Operation:
    name: str
    kind: str
    via: tuple
    request: str  # SQL statements, a command line, or "METHOD path body"
    gives: str = "1"  # a pattern for the first value of the last statement, or for the output
    setup: str = ""  # SQL that runs before, on another node
    applied: str = ""  # SQL that counts how often the operation took effect
    creates: bool = False  # it needs no table, and gets a database of its own


INSERT = "INSERT INTO t VALUES ('$k')"
QUOTED = "'INSERT INTO t VALUES (''$k'')'"
COUNT = "SELECT count(*) FROM t WHERE k = '$k'"
MADE = "SELECT count(*) FROM sqlite_master WHERE name = 'made'"
PUT = "SELECT hql_cache_put('$k', 'key', 'old', 3600000)"
IS_NEW = "SELECT hql_cache_get('$k', 'key') IS 'new'"
IS_GONE = "SELECT hql_cache_get('$k', 'key') IS NULL"
SET = "SELECT hql_counter_set('$k', 7)"
COUNTER = "SELECT coalesce(hql_counter_get('$k'), 0)"
NO_COUNTER = "SELECT count(*) = 0 FROM hql_counters WHERE name = '$k'"
LOCK = "SELECT hql_lock('$k', 3600000)"
NOTIFY = "SELECT hql_notify('$k', 'hello')"
MESSAGES = "SELECT coalesce(sum(last_number), 0) FROM hql_topics WHERE topic = '$k'"
CREATE_OTHER = "SELECT hql_execute_opts(json_object('db', '$other'), 'CREATE TABLE t(k)')"
HAS_OTHER = "SELECT count(*) FROM hql_databases WHERE name = '$other'"
KV_PUT = "SELECT hql_kv_put('$k', 'old', json_object('w', 3))"
NUMBER, ANYTHING = r"\d+", ".*"

OPERATIONS = [
    Operation("INSERT", WRITE, PLAIN, INSERT, ANYTHING, applied=COUNT),
    Operation("transaction", WRITE, PLAIN, f"BEGIN IMMEDIATE; {INSERT}; COMMIT", ANYTHING, applied=COUNT),
    Operation("fence", WRITE, WITH_FILES, f"BEGIN IMMEDIATE; {INSERT}; SELECT hql_fence('$k', $v); COMMIT", "", LOCK, COUNT),
    Operation("CREATE", WRITE, PLAIN, "CREATE TABLE made(k)", ANYTHING, applied=MADE, creates=True),
    Operation("execute", WRITE, (*LIBRARY, "shell"), f"SELECT hql_execute({QUOTED})", applied=COUNT),
    Operation("execute CREATE", WRITE, LIBRARY, "SELECT hql_execute('CREATE TABLE made(k)')", "0", applied=MADE, creates=True),
    Operation("execute_opts", WRITE, LIBRARY, f"SELECT hql_execute_opts(json_object('idempotency_key', '$k'), {QUOTED})", applied=COUNT),
    Operation("fenced execute", WRITE, LIBRARY, f"SELECT hql_execute_opts(json_object('fence', json_array('$k', $v)), {QUOTED})", "1", LOCK, COUNT),
    Operation("execute_returning", WRITE, LIBRARY, f"SELECT hql_execute_returning({QUOTED} || ' RETURNING k') ->> '$[0].k'", "$k", applied=COUNT),
    Operation("txn", WRITE, LIBRARY, f"SELECT hql_txn(json_array({QUOTED})) ->> '$[0].rows_changed'", applied=COUNT),
    Operation("batch", WRITE, LIBRARY, f"SELECT hql_batch({QUOTED}) ->> '$[0].rows_changed'", applied=COUNT),
    Operation("submit", WRITE, LIBRARY, f"SELECT hql_collect(hql_submit({QUOTED}))", applied=COUNT),
    Operation("migrate", WRITE, ON_NODE, "SELECT hql_migrate('$dir/migrations')", applied=MADE, creates=True),
    Operation("migrate", WRITE, ("command",), "migrate --db $db $dir/migrations", ANYTHING, applied=MADE, creates=True),
    Operation("import", WRITE, ON_NODE, "SELECT hql_import('$dir/made.db', '$db')", NUMBER, applied=MADE, creates=True),
    Operation("import", WRITE, ("command",), "import --db $db $dir/migrations/1_made.sql", ANYTHING, applied=MADE, creates=True),
    Operation("import", WRITE, ("route",), "POST /db/import?db=$db&table=made&format=csv k\n1\n", ANYTHING, applied=MADE, creates=True),
    Operation("load", WRITE, ("route",), f"POST /db/load?db=$db {INSERT};", ANYTHING, applied=COUNT),
    Operation("request INSERT", WRITE, ("route",), f'POST /db/request?db=$db ["{INSERT}"]', '.*"rows_affected":1.*', applied=COUNT),

    Operation("drop_database", COMMAND, LIBRARY, "SELECT hql_drop_database('$other')", "1", CREATE_OTHER, f"SELECT 1 - ({HAS_OTHER})"),
    Operation("cache_put", COMMAND, ANY, "SELECT hql_cache_put('$k', 'key', 'new')", applied=IS_NEW),
    Operation("cache_replace", COMMAND, LIBRARY, "SELECT hql_cache_replace('$k', 'key', 'new')", "old", PUT, IS_NEW),
    Operation("cache_swap", COMMAND, LIBRARY, "SELECT hql_cache_swap('$k', 'key', 'new')", "old", PUT, IS_NEW),
    Operation("cache_cas", COMMAND, LIBRARY, "SELECT hql_cache_cas('$k', 'key', 'old', 'new')", "1", PUT, IS_NEW),
    Operation("cache_take", COMMAND, LIBRARY, "SELECT hql_cache_take('$k', 'key')", "old", PUT, IS_GONE),
    Operation("cache_del", COMMAND, ANY, "SELECT hql_cache_del('$k', 'key')", "1", PUT, IS_GONE),
    Operation("cache_clear", COMMAND, ANY, "SELECT hql_cache_clear('$k')", "1", PUT, IS_GONE),
    Operation("cache_expire", COMMAND, ANY, "SELECT hql_cache_expire('$k', 'key', 0)", "1", PUT, "SELECT hql_cache_ttl('$k', 'key') IS NULL"),
    Operation("counter_add", COMMAND, ANY, "SELECT hql_counter_add('$k')", applied=COUNTER),
    Operation("counter_set", COMMAND, ANY, "SELECT hql_counter_set('$k', 1)", applied=COUNTER),
    Operation("counter_del", COMMAND, ANY, "SELECT hql_counter_del('$k')", "1", SET, NO_COUNTER),
    Operation("counter_clear", COMMAND, ANY, "SELECT hql_counter_clear('$k')", "1", SET, NO_COUNTER),
    Operation("notify", COMMAND, ANY, NOTIFY, applied=MESSAGES),
    Operation("unlock", COMMAND, LIBRARY, "SELECT hql_unlock('$k', $v)", "1", LOCK, "SELECT 1 - hql_lock_check('$k', $v)"),
    Operation("lock_renew", COMMAND, LIBRARY, "SELECT hql_lock_renew('$k', $v, 7200000)", "1", LOCK,
              "SELECT expires_in_ms > 5000000 FROM hql_locks WHERE key = '$k'"),

    Operation("lock", SESSION, LIBRARY, "SELECT hql_lock('$k')", NUMBER),
    Operation("try_lock", SESSION, LIBRARY, "SELECT hql_try_lock('$k')", NUMBER),
    Operation("listen", LOCAL, LIBRARY, "SELECT hql_listen('$k') AND hql_poll(0) IS NULL AND hql_unlisten('$k')"),

    Operation("kv_put", BESIDE, LIBRARY, "SELECT hql_kv_put('$k', 'new')", applied="SELECT hql_kv_get('$k', json_object('r', 2)) IS 'new'"),
    Operation("kv_del", BESIDE, LIBRARY, "SELECT hql_kv_del('$k')", "1", KV_PUT, "SELECT hql_kv_get('$k', json_object('r', 2)) IS NULL"),
    Operation("member_promote", BESIDE, LIBRARY, "SELECT hql_member_promote(2)"),

    Operation("SELECT", QUERY, (*ON_NODE, *HTTP), COUNT, setup=INSERT),
    Operation("SELECT with a function", QUERY, (*ON_NODE, *HTTP), f"SELECT ({COUNT}) + coalesce(hql_counter_get('none'), 0)", setup=INSERT),
    Operation("query", QUERY, (*WITH_FILES, "remote"), "SELECT count(*) FROM hql_query('SELECT k FROM t WHERE k = ?', json_array('$k'))",
              setup=INSERT),
    Operation("forwarded SELECT", QUERY, LIBRARY, "SELECT hql_execute_returning('SELECT k FROM t WHERE k = ?', '$k') ->> '$[0].k'", "$k", INSERT),
    Operation("request SELECT", QUERY, ("route",), f'POST /db/request?db=$db ["{COUNT}"]', r".*\[\[1]].*", INSERT),
    Operation("export", QUERY, ("command",), "export --db $db --table t", ".*$k.*", INSERT),
    Operation("export", QUERY, ("route",), "GET /db/export?db=$db&table=t", ".*$k.*", INSERT),
    Operation("dump", QUERY, ("route",), "GET /db/backup?db=$db&fmt=sql", ".*$k.*", INSERT),

    Operation("cache_get", LOOKUP, ANY, "SELECT hql_cache_get('$k', 'key')", "old", PUT),
    Operation("cache_ttl", LOOKUP, ANY, "SELECT hql_cache_ttl('$k', 'key')", NUMBER, PUT),
    Operation("cache_keys", LOOKUP, ANY, "SELECT key FROM hql_cache_keys('$k')", "key", PUT),
    Operation("counter_get", LOOKUP, ANY, COUNTER, "7", SET),
    Operation("counters", LOOKUP, ANY, "SELECT value FROM hql_counters WHERE name = '$k'", "7", SET),
    Operation("lock_check", LOOKUP, LIBRARY, "SELECT hql_lock_check('$k', $v)", setup=LOCK),
    Operation("barrier", LOOKUP, LIBRARY, "SELECT hql_barrier() >= $v", setup=f"{SET}; SELECT hql_last_index()"),
    Operation("wait_index", LISTING, LIBRARY, "SELECT hql_wait_index($v) <= hql_last_index()", setup=f"{SET}; SELECT hql_last_index()"),
    Operation("caches", LISTING, ANY, "SELECT entries FROM hql_caches WHERE name = '$k'", setup=PUT),
    Operation("locks", LISTING, ANY, "SELECT token FROM hql_locks WHERE key = '$k'", "$v", LOCK),
    Operation("topics", LISTING, ANY, MESSAGES, setup=NOTIFY),
    Operation("databases", LISTING, ANY, HAS_OTHER, setup=CREATE_OTHER),

    Operation("last_index", LOCAL, LIBRARY, "SELECT hql_last_index() >= $v", setup=f"{SET}; SELECT hql_last_index()"),
    Operation("databases", LOCAL, ("route",), "GET /databases", ".*$other.*", CREATE_OTHER),
    Operation("migrations", LOCAL, ON_NODE, "SELECT name FROM hql_migrations", "second"),
    Operation("export", LOCAL, ON_NODE, "SELECT hql_export('$db', '$dir/$k.export')", NUMBER),
    Operation("kv_get", LOCAL, LIBRARY, "SELECT hql_kv_get('$k')", "old", KV_PUT),
    Operation("kv_scan", LOCAL, LIBRARY, "SELECT value FROM hql_kv_scan('$k')", "old", KV_PUT),
    Operation("kv_siblings", LOCAL, LIBRARY, "SELECT value FROM hql_kv_siblings('$k')", "old",
              "SELECT hql_kv_put('$k', 'old', json_object('w', 3, 'replaces', json_array()))"),
    Operation("wait_healthy", LOCAL, LIBRARY, "SELECT hql_wait_healthy()"),

    Operation("version", NODE, LIBRARY, "SELECT hql_version() || ' ' || hql_build_commit()", r"\d+\.\d+\.\d+ .+"),
    Operation("leader", NODE, LIBRARY, "SELECT hql_is_leader() || coalesce(hql_leader(), 0)", "[01][0-3]"),
    Operation("status", NODE, LIBRARY, "SELECT hql_status() ->> 'term'", NUMBER),
    Operation("status", NODE, ("command",), "status --field term", NUMBER),
    Operation("status", NODE, ("route",), "GET /status?key=term", NUMBER),
    Operation("debug", NODE, LIBRARY, "SELECT json_valid(hql_debug())"),
    Operation("snapshot", NODE, LIBRARY, "SELECT hql_snapshot()", NUMBER),
    Operation("members", NODE, ANY, "SELECT count(*) FROM hql_members", "3"),
    *(Operation(table, NODE, ANY, f"SELECT count(*) > 0 FROM hql_{table}") for table in ("raft", "config", "events")),
    *(Operation(table, NODE, LIBRARY, f"SELECT count(*) FROM hql_{table}", NUMBER) for table in ("activity", "slow_log", "backups", "backup_ranges")),
]

# Why these functions have no row.
WITHOUT_ROW = {
    "the entry points call them for every cell": "hql_start hql_remote hql_consistency hql_last_error",
    "they change the process that all cells share; see processes/": "hql_stop hql_default_vfs",
    "they change the cluster that all cells share; see members/": "hql_member_add hql_member_remove hql_member_demote hql_transfer_leader",
    "they concern the settings that all cells share; see members/test_settings.py": "hql_config_set hql_config_unset hql_config_get",
    "it would turn the lag of other cells into a snapshot transfer; see storage/test_compact.py": "hql_compact",
    "they work on the databases of all cells, for as long as that takes; see backup/": "hql_backup hql_backup_verify hql_backup_delete hql_restore",
    "it needs the running statement of another caller; see sql/test_activity.py": "hql_cancel",
}
