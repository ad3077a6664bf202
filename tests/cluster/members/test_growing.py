"""Growing by tokens endangers no site: failing programs, failed joins, used tokens, and machines that only look blank."""
import contextlib
import os
import shutil
import socket
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import PATIENCE, scenes, wait_until  # noqa: E402
from harness.grown import Folder, grown_cluster  # noqa: E402

RUN = ("run", "--db", "app.db")


def members(machine):
    return [(each["id"], each["role"]) for each in machine.status()["members"]]


def a_failing_second_machine_stops_nothing(workspace):
    one, two = Folder(workspace, "one").serve_alone(), Folder(workspace, "two")
    one.sql("CREATE TABLE t(x)")
    join = (*RUN, "--token", one.token("--address", one.address), "--address", two.address, "--")
    assert "cannot run gunicron" in two.call(*join, "gunicron", code=127).stderr and members(one) == [(1, "voter")]
    two.call(*join, "false", code=1)
    one.sql("INSERT INTO t VALUES (1)")
    wait_until(lambda: one.warnings("one_copy"), "the warning")
    assert members(one) == [(1, "voter"), (2, "learner")] and "1 copy of the data" in one.call("status").stdout

    two.start(*join, "cat").wait_for_copies(2)
    assert one.warnings("one_copy") == [] and one.status()["survives"] == 0
    assert "fewer than 3 voters" in one.call("status", "--wait", "survives", "--timeout", "3000", code=7).stderr
    one.sql("INSERT INTO t VALUES (2)")
    one.kill()
    wait_until(lambda: two.call("bootstrap", "--force", "--yes", code=...).returncode == 0, "the forced reconfiguration")
    assert two.sql("SELECT * FROM t") == ["1", "2"]


def programs_on_trial_do_not_vote(workspace):
    one, two, three = (Folder(workspace, name) for name in ("one", "two", "three"))
    token = one.serve_alone().token("--address", one.address)
    for machine in (two, three):
        machine.start(*RUN, "--restart", "--token", token, "--address", machine.address, "--", "sh", "-c", "test -e mended && exec cat")
    wait_until(lambda: all("it restarts in 4 s" in machine.log() for machine in (two, three)), "three failures")
    assert sorted(one.status()["on_trial"]) == [2, 3] and one.status()["quorum"]["voters"] == 1
    for machine in (two, three):
        Path(machine.path, "mended").touch()
    one.wait_for_voters(1, 2, 3)

    one.sql(f"SELECT hql_member_remove({three.status()['node_id']})")
    assert three.process.wait(PATIENCE) == 9 and "removed" in three.log()
    two.process.stdin.close()
    assert two.process.wait(PATIENCE) == 0  # --restart is only for failures


def a_failing_singleton_moves(workspace):
    (one, two, _), _ = grown_cluster(workspace)
    words = (*RUN, "--restart", "--singleton", "job", "--", "sh", "-c", "echo runs; read code; exit $code")
    servers = one.process, two.process
    assert one.start(*words).process.stdout.readline() == "runs\n"
    two.start(*words)
    wait_until(lambda: "standing by" in two.log(), "the standby")
    one.process.stdin.write("3\n" * 10)
    one.process.stdin.flush()
    assert two.process.stdout.readline() == "runs\n"
    wait_until(lambda: "standing by" in one.log(), "the first launcher to stand by")
    assert [each.poll() for each in (*servers, one.process)] == [None] * 3


def every_member_knows_every_token(workspace):
    (one, two, three), _ = grown_cluster(workspace)
    one.sql("CREATE TABLE t AS SELECT 7")
    lasting, revoked = one.token("--lasting").split()[0].split("=")[1].strip("'"), one.token("--lasting")
    assert revoked.endswith(" hiqlite serve")
    one.kill()
    shutil.rmtree(one.data_dir)
    two.wait("healthy").sql("SELECT hql_barrier()")
    two.call("token", "--revoke", revoked.split(".")[1])
    assert three.call("token", "--list").stdout.count("lasting") == 1
    assert "was revoked" in one.call("serve", "--token", revoked, "--address", one.address, code=None).stderr
    one.join(lasting).wait_for_voters(1, 2, 3)
    assert one.sql("SELECT * FROM t") == ["7"]

    replacing = two.token("--replace", "3")
    three.kill()
    successor = Folder(workspace, "successor").join(replacing)
    successor.wait_for_voters(1, 2, 3)
    successor.stop()
    late = Folder(workspace, "late")
    assert "is used up" in late.call("serve", "--token", replacing, "--address", late.address, code=None).stderr
    successor.serve().wait_for_voters(1, 2, 3)


def a_failed_join_takes_another_token(workspace):
    first, second, new = Folder(workspace, "first").serve_alone(), Folder(workspace, "second").serve_alone(), Folder(workspace, "new")
    second.sql("CREATE TABLE t AS SELECT 'second'")
    new.call("serve", "--token", first.token("--address", first.address), "--address", new.address, code=None, HQL_EXTENSIONS="/none.so")
    assert Path(new.data_dir, "server.cluster").exists()
    assert new.join(second.token("--address", second.address)).sql("SELECT * FROM t") == ["second"]
    assert members(first) == [(1, "voter")]


def a_waiting_machine_gives_its_port_to_a_node(workspace):
    """Without --address it listens for a hint on the port of the token's node."""
    one, two = Folder(workspace, "one").serve_alone(), Folder(workspace, "two")
    token = one.token("--address", one.address)
    one.stop()
    two.start("serve", "--token", token.replace(token.split(".")[3][:8], "00000000"))

    def greets():
        with socket.socket() as client, contextlib.suppress(ConnectionResetError):
            return client.connect_ex(("127.0.0.1", int(one.address.split(":")[1]))) == 0 and client.recv(99) == b"hiqlite blank\n"

    wait_until(greets, "the listener")
    one.serve().wait("healthy")
    assert two.process.wait(PATIENCE) != 0 and "mistyped" in two.log()


def a_standby_is_no_copy_of_the_file(workspace):
    """A webhook makes the node read its own file."""
    one = Folder(workspace, "one").start(*RUN, "--", "sh", "-c", "sqlite3 app.db 'CREATE TABLE t(x)'; echo made; cat")
    assert one.process.stdout.readline() == "made\n"
    one.call("config", "set", f"webhook_url=http://{one.api}/", "webhook_db=app.db")
    wait_until(Path(one.data_dir, "changes/standby/app.db/state").exists, "the standby")
    one.process.stdin.close()
    assert one.process.wait(PATIENCE) == 0 and "plain file" not in one.log()


SCENES = scenes(a_standby_is_no_copy_of_the_file, a_failing_second_machine_stops_nothing, every_member_knows_every_token,
                a_failed_join_takes_another_token, a_waiting_machine_gives_its_port_to_a_node,
                slow=(programs_on_trial_do_not_vote, a_failing_singleton_moves),
                memory=(every_member_knows_every_token,))
