"""Folders of a node that are volumes of their own: each has a lost+found, and none can be renamed."""
import os
import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import PATIENCE, main  # noqa: E402
from harness.http_client import single  # noqa: E402
from namespaces import permitted, with_mounts  # noqa: E402


def lost_and_found_everywhere(workspace):
    server, _ = single(workspace, f'kv_file = true\ndata_group = "{os.getegid()}"\n')
    folders = [Path(server.data_dir, name, "lost+found") for name in ("", "db", "log", "shared", "kv", "changes", "backup")]
    like_a_user = permitted(("setpriv", "--bounding-set=-dac_override,-dac_read_search")) if os.geteuid() == 0 else ()
    for folder in folders:
        folder.mkdir(mode=0, parents=True)
    for table in ("first", "second"):
        server.start(before=like_a_user)
        server.execute(f"CREATE TABLE {table}(x)")
        server.run("backup")
        server.stop()
    server.run("verify")
    assert "lost+found" not in server.tail(1000) and "quarantined" not in server.tail(1000), server.tail(1000)
    for folder in folders:
        assert folder.stat().st_mode & 0o777 == 0, folder
        folder.rmdir()


def quarantine_of_a_mount_point(workspace):
    """The start fails, and the advice in its error works."""
    server, _ = single(workspace)
    volume = Path(server.data_dir, "db")
    (volume / "lost+found").mkdir(parents=True)
    mounted = with_mounts({volume: volume})
    server.start(before=mounted).execute("CREATE TABLE t(x)")
    server.stop()
    Path(server.data_dir, "end-of-life").write_text("this node was removed")
    assert server.start(wait_ready=False, before=mounted).process.wait(timeout=PATIENCE) != 0
    advice = re.search(r" to (.*?): .*a mount point cannot be renamed", server.tail())
    assert advice, server.tail()
    for file in volume.glob("hiqlite.db*"):
        os.renames(file, Path(advice[1], file.name))
    server.start(before=mounted).stop()


if __name__ == "__main__":
    main(lost_and_found_everywhere, quarantine_of_a_mount_point)
