"""Restores that earlier releases made, or rightly did not make."""
import os
import shutil
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / name) for name in ("cluster", "cluster/correct_programs", "machines")]
from harness import wait_until  # noqa: E402
from judged_by_releases import correct_programs  # noqa: E402
from namespaces import with_mounts  # noqa: E402


def node(release, workspace, setting):
    point = Path(workspace.path, "mnt").resolve()
    point.mkdir()
    server = release.cluster(workspace, 1, f'backup_dir = "{point}/backups"\nbackup_restore = "{setting}"\n').servers[0]
    return server, point


def back_up_and_lose(server, value, **start):
    server.start(HQL_BACKUP_RESTORE="latest_or_empty", **start).execute(f"CREATE TABLE t AS SELECT '{value}'")
    server.run("backup")
    server.stop()
    shutil.rmtree(server.data_dir)


def value_of(server):
    return wait_until(lambda: server.execute("SELECT * FROM t", check=False).stdout.strip(), "the restore")


def leftover_line_in_fstab(release, workspace):
    server, point = node(release, workspace, "latest")
    fstab = Path(workspace.path, "fstab")
    fstab.write_text(f"LABEL=former-disk {point} ext4 defaults,nofail 0 2\n")
    back_up_and_lose(server, "kept")
    assert value_of(server.start(before=with_mounts({"/etc/fstab": fstab}))) == "kept"
    assert not release.is_current or "newer backups may be missing" in server.tail(1000)
    server.stop()


def late_volume(release, workspace):
    """A blank node, and its mounts without and with the volume. The volume has the backup "new", and "old" lies beneath its mount point."""
    server, point = node(release, workspace, "latest")
    fstab, volume = Path(workspace.path, "fstab"), Path(workspace.path, "volume")
    fstab.write_text(f"LABEL=late-disk {point} ext4 defaults,nofail 0 2\n")
    volume.mkdir()
    back_up_and_lose(server, "old")
    mounted = with_mounts({"/etc/fstab": fstab, point: volume})
    back_up_and_lose(server, "new", before=mounted)
    return server, with_mounts({"/etc/fstab": fstab}), mounted


def volume_of_fstab_comes_late(release, workspace):
    """Its device is missing at first, as that of a leftover line is."""
    server, unmounted, mounted = late_volume(release, workspace)
    server.start(before=unmounted)
    wait_until(lambda: "which is not mounted" in server.status()["backup"]["error"], "the wait")
    server.stop()
    assert value_of(server.start(before=mounted)) == "new"
    server.stop()


def volume_after_the_wait_is_reported(release, workspace):
    server, unmounted, mounted = late_volume(release, workspace)
    warning = "this cluster has begun without them"
    assert value_of(server.start(before=unmounted)) == "old"
    server.run("backup")
    server.stop()
    assert warning not in server.tail(1000)
    server.start(before=mounted).run("backup")
    wait_until(lambda: warning in server.tail(1000), "the warning")
    server.stop()


def emptied_cluster_stays_empty(release, workspace):
    """It began empty with `latest_or_empty`, so the backups in its folder are its own."""
    server, _ = node(release, workspace, "latest_or_empty")
    server.start().execute("CREATE TABLE t(v)", db="gone.db")
    server.run("backup")
    server.run("exec", "SELECT hql_drop_database('gone.db')")
    server.stop()
    server.start().run("status", "--wait", "healthy")
    server.execute("CREATE TABLE u(v)")
    assert not os.path.exists(server.file("gone.db"))
    server.stop()


SCENES = correct_programs({leftover_line_in_fstab: ("0.4",), volume_of_fstab_comes_late: ("0.5",), emptied_cluster_stays_empty: ("0.5",),
                           volume_after_the_wait_is_reported: ()},
                          slow=(volume_after_the_wait_is_reported, leftover_line_in_fstab, volume_of_fstab_comes_late))
