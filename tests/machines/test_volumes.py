"""Folders of a node that are volumes of their own: each has a lost+found, and none can be renamed."""
import os
import re
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "cluster"))
from harness import PATIENCE, scenes, wait_until  # noqa: E402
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


def unmounted_volume_is_no_empty_store(workspace):
    volume, point, fstab = (Path(workspace.path, name).resolve() for name in ("volume", "mount point", "fstab"))
    volume.mkdir()
    point.mkdir()
    escaped = str(point).replace(" ", r"\040")
    innocent = f"/dev/a {escaped[:-1]} ext4 defaults\n/dev/b {escaped}/store ext4 noauto\n/dev/c none swap sw\n"
    fstab.write_text(f"{innocent}/dev/null {escaped}/ ext4 nofail 0 2\n")
    unmounted, mounted = with_mounts({"/etc/fstab": fstab}), with_mounts({"/etc/fstab": fstab, point: volume})
    server, _ = single(workspace, f'backup_dir = "{point}/store"\nbackup_restore = "latest_or_empty"\n')
    server.start(before=mounted).execute("CREATE TABLE t AS SELECT 'kept'")
    server.run("backup")
    server.stop()
    assert "not mounted" not in server.tail(1000)
    for value in "nothing is beneath the mount point", "an older backup is":
        shutil.rmtree(server.data_dir)
        server.start(before=unmounted)
        wait_until(lambda: "which is not mounted" in server.status()["backup"]["error"], "the reason")
        assert server.execute("CREATE TABLE u(x)", timeout_ms=200, check=False).returncode != 0, value
        server.stop()
        assert server.start(before=mounted).execute("SELECT * FROM t").stdout == "kept\n"
        server.stop()
        server.start(before=unmounted).run("status", "--wait", "healthy")
        beneath = server.run("backup").stdout.strip()
        assert "which is not mounted" in server.status()["backup"]["error"], "a node with data runs, and reports it"
        server.stop()
    shutil.rmtree(server.data_dir)
    assert server.start(before=unmounted, HQL_BACKUP_RESTORE="local:" + beneath).execute("SELECT * FROM t").stdout == "kept\n"
    server.stop()


SCENES = scenes(lost_and_found_everywhere, quarantine_of_a_mount_point, slow=(unmounted_volume_is_no_empty_store,))
