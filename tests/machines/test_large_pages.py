"""A kernel with pages of 64 KiB, as some arm64 and POWER systems have. large_pages.c stands in for it."""
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import BUILD, SANITIZED, host_environment, scenes, sqlite_shell  # noqa: E402
from harness.hosts import Python, skip  # noqa: E402

PAGE = 64 << 10
URI = "file:app.db?vfs=hiqlite&page_size=512"
BLOB_SIZE = 5_000_000  # 9,800 frames: the third region of the wal-index, which is half of a page
COUNT = "SELECT sum(length(CAST(x || '' AS BLOB))) FROM t"
# A child maps the wal-index with our code instead of SQLite's, if its parent had the database open.
FORK = f"""
import os, sqlite3, sys
loader = sqlite3.connect(":memory:")
loader.enable_load_extension(True)
loader.load_extension(sys.argv[1])
inherited = sqlite3.connect("{URI}", uri=True)
inherited.execute("SELECT count(*) FROM t").fetchall()
if os.fork():
    os._exit(os.waitstatus_to_exitcode(os.wait()[1]))
"""


def wal_index_of_three_regions(workspace):
    if SANITIZED:
        skip("a sanitizer needs the real page size")
    env = host_environment(LD_PRELOAD=os.path.abspath(f"{BUILD}/lib/liblarge_pages.so"), HQL_NO_DEEPBIND="1", HQL_LOG_LEVEL="error", HQL_BIN="")
    path = f"{workspace.path}/hiqlite-data/db/app.db"

    def host(before=""):
        program = Python(workspace.path, f"{workspace.path}/errors", env, before)
        program.open("app", URI)
        return program

    owner = host()
    owner.ask("CREATE TABLE t(x)", on="app")
    owner.open("old", URI)  # its read transaction keeps the frames in the WAL
    owner.ask("BEGIN", on="old")
    owner.ask(COUNT, on="old")
    owner.ask("INSERT INTO t VALUES (zeroblob(?))", BLOB_SIZE, on="app")
    assert owner.ask(COUNT, on="app") == [[BLOB_SIZE]]
    assert os.path.getsize(path + "-shm") == 2 * PAGE
    stock = sqlite_shell(COUNT, "-cmd", ".timeout 60000", f"file:{path}?mode=ro", env=env)
    assert stock.stdout == f"{BLOB_SIZE}\n", stock
    for added, before in enumerate(("", FORK), 1):
        attached = host(before)
        attached.ask("INSERT INTO t VALUES ('a')", on="app")
        assert attached.ask(COUNT, on="app") == [[BLOB_SIZE + added]]
        assert attached.end() == 0
    owner.kill()
    owner = host()
    owner.ask("INSERT INTO t VALUES ('a')", on="app")
    assert owner.ask(COUNT, on="app") == [[BLOB_SIZE + 3]]
    assert owner.ask("PRAGMA integrity_check", on="app") == [["ok"]]
    assert owner.end() == 0


SCENES = scenes(wal_index_of_three_regions)
