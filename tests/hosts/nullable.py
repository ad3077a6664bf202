"""The routines of sqlite3_api_routines that can be null, by the compile option that decides it. From sqlite3Apis in SQLite's loadext.c."""
import re

NULLABLE = {option: names.split() for option, names in {
    "SQLITE_ENABLE_CARRAY": "carray_bind carray_bind_v2",
    "SQLITE_ENABLE_COLUMN_METADATA": """column_database_name column_database_name16 column_origin_name column_origin_name16 column_table_name
        column_table_name16""",
    "SQLITE_ENABLE_NORMALIZE": "normalized_sql",
    "SQLITE_ENABLE_UNLOCK_NOTIFY": "unlock_notify",
    "SQLITE_MUTEX_OMIT": "mutex_alloc mutex_enter mutex_free mutex_leave mutex_try",
    "SQLITE_OMIT_AUTHORIZATION": "set_authorizer",
    "SQLITE_OMIT_COMPILEOPTION_DIAGS": "compileoption_get compileoption_used",
    "SQLITE_OMIT_COMPLETE": "complete complete16",
    "SQLITE_OMIT_DECLTYPE": "column_decltype column_decltype16",
    "SQLITE_OMIT_DEPRECATED": "aggregate_count expired global_recover profile thread_cleanup trace transfer_bindings",
    "SQLITE_OMIT_DESERIALIZE": "deserialize serialize",
    "SQLITE_OMIT_GET_TABLE": "free_table get_table",
    "SQLITE_OMIT_INCRBLOB": "bind_zeroblob blob_bytes blob_close blob_open blob_read blob_reopen blob_write",
    "SQLITE_OMIT_PROGRESS_CALLBACK": "progress_handler",
    "SQLITE_OMIT_SHARED_CACHE": "enable_shared_cache",
    "SQLITE_OMIT_TRACE": "profile trace trace_v2",
    "SQLITE_OMIT_UTF16": """bind_text16 collation_needed16 column_decltype16 column_name16 column_text16 complete16 create_collation16
        create_function16 errmsg16 open16 prepare16 prepare16_v2 prepare16_v3 result_error16 result_text16 result_text16be result_text16le
        value_text16 value_text16be value_text16le""",
    "SQLITE_OMIT_VIRTUALTABLE": """create_module create_module_v2 declare_vtab drop_modules vtab_collation vtab_config vtab_distinct vtab_in
        vtab_in_first vtab_in_next vtab_on_conflict vtab_rhs_value""",
    "SQLITE_OMIT_WAL": "wal_autocheckpoint wal_checkpoint wal_hook",
}.items()}

# The extension refuses to load with these (ext/loader/host.cc). It must load without the routines of all others.
REFUSED = ["SQLITE_MUTEX_OMIT", "SQLITE_OMIT_VIRTUALTABLE", "SQLITE_OMIT_WAL"]
OPTIONAL = sorted({name for option, names in NULLABLE.items() if option not in REFUSED for name in names})


def check_against(amalgamation):
    """Fails if the sqlite3.c at this path has a nullable routine that NULLABLE lacks."""
    with open(amalgamation, encoding="utf-8") as file:
        defines, table = file.read().split("Begin file loadext.c")[1].split("sqlite3Apis = {")
    conditional = "".join(re.findall(r"^#\s*if.*?^#\s*endif", table.split("};")[0], re.MULTILINE | re.DOTALL))
    found = {*re.findall(r"define sqlite3_(\w+) +0$", defines, re.MULTILINE), *re.findall(r"sqlite3_(\w+)", conditional)}
    assert {"progress_handler", "wal_hook"} <= found, f"the table of routines in {amalgamation} was not understood"
    unknown = found.difference(*NULLABLE.values())
    assert not unknown, f"add to tests/hosts/nullable.py: {' '.join(sorted(unknown))}"
