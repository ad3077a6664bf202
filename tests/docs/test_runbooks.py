"""docs/operations: each test causes a symptom on the cluster of deploy.md, types the runbook, and checks the result."""
import base64
import datetime
import json
import os
import re
import shutil
import ssl

import machines
import test_grown_runbooks
from machines import PAGES, Deployment
from manual import ROOT, take_as_written

# isort: split
from harness import read_plain, scenes, wait_until
from harness.small_disk import SmallDisk

TROUBLE, DISASTER, BACKUP = PAGES["troubleshooting"], PAGES["disaster-recovery"], PAGES["backup-restore"]
MEMBERS, SECURITY = PAGES["membership"], PAGES["security"]
NAMES = "SELECT name FROM person"
CONFIRMED = {"bootstrap --force": "bootstrap --force --yes"}


def now():
    return datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def restore_after_drop_table(workspace):
    with Deployment(workspace) as cluster:
        one, two, _ = cluster.start()
        settings, commands = BACKUP.take("Set up")
        one.configure(settings.text)
        assert "ok: " in one.run(commands)
        one.write("DROP TABLE person; CREATE TABLE person(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT)")
        [good] = one.write("INSERT INTO person(name) VALUES ('Ada'), ('gone'); DELETE FROM person WHERE id = 2; SELECT hql_last_index()").split()
        one.write("CREATE INDEX by_name ON person(name); CREATE TRIGGER seen AFTER DELETE ON person BEGIN SELECT 1; END")
        cluster.wait_for_backup()
        one.replacements["2026-12-01T10:00:06Z"] = now()
        one.ask("CREATE TABLE later(x)")
        cluster.wait_for_backup()
        one.ask("DROP TABLE person")
        one.replacements["good=120 bad=450"] = f"good={good} bad={one.ask('SELECT hql_barrier()')[0]}"
        cluster.wait_for_backup()
        one.run(*BACKUP.take("Point-in-time recovery", "Undo a DROP TABLE", "Query an earlier state"))
        assert two.local(NAMES) == two.ask(NAMES, "before.db") == ["Ada"]
        assert two.local("SELECT name FROM sqlite_schema ORDER BY 1") == ["by_name", "later", "person", "seen", "sqlite_sequence"]
        assert two.ask("INSERT INTO person(name) VALUES ('Grace') RETURNING id") == ["3"]
        one.run(*BACKUP.take("Find the last good commit"))
        assert read_plain(one.folder / "before.db", "SELECT name FROM person UNION ALL SELECT count(*) FROM later") == ["Ada", "0"]


def restore_after_delete(workspace):
    """Afterwards a new row takes the id of a lost one, one row is updated, and one is rightly deleted."""
    rows = "SELECT * FROM person ORDER BY id"
    with Deployment(workspace) as cluster:
        one, two, _ = cluster.start()
        one.ask("INSERT INTO person(name) VALUES ('Grace'), ('left'), ('Edsger'), ('Alan')")
        cluster.wait_for_backup()
        one.replacements["2026-12-01T10:00:06Z"] = now()
        one.ask("CREATE TABLE later(x)")
        one.ask("DELETE FROM person WHERE id > 3")
        assert one.ask("INSERT INTO person(name) VALUES ('new') RETURNING id") == ["4"]
        cluster.wait_for_backup()
        one.replacements["2026-12-01T10:00:08Z"] = now()
        one.write("UPDATE person SET name = 'Hopper' WHERE id = 2; DELETE FROM person WHERE id = 3")
        cluster.wait_for_backup()

        one.run(*BACKUP.take("Point-in-time recovery"))
        find, insert, renumber = BACKUP.take("Undo a DELETE")
        one.run(find)
        assert one.run(insert) == "1\n4|Edsger|new\n"
        assert one.run(renumber).startswith("6|Edsger\n")
        repaired = ["1|Ada", "2|Hopper", "4|new", "5|Alan", "6|Edsger"]
        assert two.local(rows) == repaired and two.local("SELECT name FROM sqlite_schema ORDER BY 1") == ["later", "person"]

        one.run(*BACKUP.take("Roll a database back"))
        assert two.local(rows) == ["1|Ada", "2|Grace", "3|left", "4|Edsger", "5|Alan"]
        assert read_plain(one.folder / "discarded.db", rows) == repaired


def single_node_with_damaged_log(workspace):
    with Deployment(workspace) as cluster:
        one = cluster.add()
        one.configure('nodes = ["1 10.0.0.1:8100 10.0.0.1:8200"]')
        one.run(*PAGES["deploy"].take("3. Start"))
        one.ask("CREATE TABLE person AS SELECT 'Ada' AS name")
        assert one.local(NAMES) == ["Ada"]
        one.sh("systemctl kill")
        for segment in (one.data / "log").iterdir():
            segment.write_bytes(b"damage" * 1000)
        assert "HQL_CORRUPT" in one.sh("runuser -u hiqlite -- hiqlite serve 2>&1 || true")
        one.run(*DISASTER.take("A single node with a damaged log"))
        assert one.ask(NAMES) == ["Ada"]


def failing_backup_and_total_loss(workspace):
    with Deployment(workspace) as cluster:
        cluster.settings |= {name: base64.b64encode(os.urandom(32)).decode() for name in ("<new key>", "<old key>")}
        for _ in range(3):
            cluster.add().configure(BACKUP.take("Encryption")[0].text)
        machines = cluster.start()
        look, confirm = TROUBLE.take("A backup fails")
        cluster.way.outage = "reset"
        machines[0].ask("INSERT INTO person(name) VALUES ('Grace')")
        wait_until(lambda: "storing the log" in cluster.leader().run(look), "the alarm")
        assert "backup alarm" in cluster.leader().run(*TROUBLE.take("Troubleshooting"))
        cluster.way.outage = None
        wait_until(lambda: not cluster.leader().status()["backup"]["error"], "the end of the alarm")
        cluster.leader().run(confirm)

        for machine in machines:
            machine.lose()
        for machine in machines:
            machine.configure(DISASTER.take("All nodes are lost")[0].text)
            machine.sh("systemctl start")
        wait_until(lambda: "200" in machines[1].sh("curl -sk -o /dev/null -w '%{http_code}' https://10.0.0.2:8200/ready"), "the restore")
        assert machines[1].ask(NAMES) == ["Ada", "Grace"]


def membership(workspace):
    with Deployment(workspace) as cluster:
        one, two, three = cluster.start()
        three.lose()
        one.ask("INSERT INTO person(name) VALUES ('Grace')")
        three.configure('nodes = ["1 10.0.0.1:8100 10.0.0.1:8200", "2 10.0.0.2:8100 10.0.0.2:8200", "3 10.0.0.5:8100 10.0.0.5:8200"]')
        three.run(*MEMBERS.take("Replace a lost node"))
        assert three.local(NAMES) == ["Ada", "Grace"]

        four = cluster.add()
        settings, commands = MEMBERS.take("Add a node")
        four.configure(settings.text)
        four.run(commands)
        assert four.local(NAMES) == ["Ada", "Grace"]
        wait_until(lambda: one.run(*MEMBERS.take("Membership")).count("|voter|") == 4, "four voters")
        one.run(*MEMBERS.take("Remove a node"))
        assert one.ask("SELECT id FROM hql_members ORDER BY 1") == ["1", "2", "3"]
        assert one.run(*MEMBERS.take("Transfer leadership")) == "2\n"
        assert "|member|" in one.run(*PAGES["monitoring"].take("Logs and events"))


def no_leader_and_quorum_loss(workspace):
    with Deployment(workspace) as cluster:
        one, two, three = cluster.start()
        look, start = TROUBLE.take("No leader")
        assert one.local(NAMES) == ["Ada"]
        two.sh("systemctl kill")
        three.sh("systemctl kill")
        # It can win an election between the two kills, and then has that role for a moment.
        wait_until(lambda: (status := one.status())["state"] == "no_quorum" and status["role"] != "leader" and status["quorum"]["reachable"] == 1,
                   "the loss of the leader")
        assert json.loads(one.run(look).splitlines()[0]) == {"voters": 3, "reachable": 1, "needed": 2}
        assert "no failure tolerance" in (shown := one.sh("hiqlite status")) and "match_index" not in shown
        assert one.sh("hiqlite status --field quorum.needed; hiqlite status --field kv.whole") == "2\nnull\n"
        assert "known are voters" in one.sh("hiqlite status --field quorum.nobody 2>&1 || true")
        assert "has no fields" in one.sh("hiqlite status --field term.x 2>&1 || true")
        two.run(start)
        one.ask("INSERT INTO person(name) VALUES ('Grace')")

        two.lose()
        wait_until(lambda: "lost its majority" in one.sh("hiqlite bootstrap --force 2>&1 || true"), "the end of the grace period")
        one.replacements |= CONFIRMED
        one.run(*DISASTER.take("Quorum loss"))
        one.ask("INSERT INTO person(name) VALUES ('Edsger')")
        shutil.rmtree(three.data)
        for machine in (two, three):
            machine.sh("systemctl start")
        for machine in (two, three):
            machine.wait("healthy")
            assert machine.local(NAMES) == ["Ada", "Grace", "Edsger"]
        one.wait("redundant")


def corrupt_files(workspace):
    with Deployment(workspace) as cluster:
        machines = one, two, _ = cluster.start()
        assert two.local(NAMES) == ["Ada"]
        two.sh("systemctl stop; sqlite3 data/db/app.db 'DELETE FROM person'; systemctl start")
        rebuild, from_backup = DISASTER.take("Corrupt files")
        two.run(rebuild)
        two.wait("healthy")
        assert two.local(NAMES) == one.local(NAMES) == ["Ada"]
        one.sh("hiqlite backup")
        assert "imported the file into app.db" in one.run(from_backup)
        assert two.ask(NAMES) == ["Ada"]

        for machine in machines:
            machine.sh("systemctl stop; rm data/meta")
        for machine in machines:
            machine.sh("systemctl start")
        wait_until(lambda: all(member["reachable"] for member in one.status()["members"]) and not one.status()["missing"], "the others")
        assert one.status()["state"] == "waiting_for_nodes"
        one.replacements |= CONFIRMED
        one.run(*DISASTER.take("Recover quarantined data"))
        two.wait("healthy")
        assert two.ask(NAMES) == ["Ada"]


def database_is_locked(workspace):
    with Deployment(workspace) as cluster:
        one, two, _ = cluster.start()
        (find,) = TROUBLE.take("Database is locked")
        look, cancel, slow = PAGES["activity"].take()
        assert "DELETE" not in two.run(look) and one.run(find) == ""
        one.sh("""mkfifo typed; runuser -u hiqlite -- hiqlite shell app.db <typed & writer=$!
                  exec 9>typed; echo "BEGIN; DELETE FROM person;" >&9""")
        wait_until(lambda: "DELETE FROM person" in two.run(look), "the writer")
        assert {line.split("/")[2] for line in one.run(find).splitlines()} == {one.sh("echo $writer").strip()}
        wait_until(lambda: "1-" in two.run(cancel), "the cancel")
        two.ask("INSERT INTO person(name) VALUES ('Grace')")
        one.sh("echo 'COMMIT;' >&9; exec 9>&-; wait $writer || true")
        wait_until(lambda: "DELETE FROM person" in two.run(slow), "the slow log")
        assert two.local(NAMES) == ["Ada", "Grace"]


def rotation(workspace):
    make_ca, issue, settings, check = SECURITY.take("Your own CA")
    with Deployment(workspace) as cluster:
        cluster.settings["IP:10.0.0.1"] = "IP:127.0.0.1"
        cluster.settings |= {"<old secret>": cluster.settings["<first secret>"], "<new secret>": os.urandom(32).hex()}
        machines = one, two, three = cluster.start()
        one.run(make_ca)
        for machine in (two, three):
            machine.sh("cp ../machine1/ca.* .")
        for machine in machines:
            machine.run(issue)
        for text in (re.sub("tls_ca = .*", "tls_raft_danger_tls_no_verify = true", settings.text),
                     settings.text + "tls_raft_danger_tls_no_verify = false"):
            for machine in machines:
                machine.configure(text)
                machine.run(*PAGES["upgrade"].take("Rolling restart"))
                machine.wait("redundant")
        one.run(check)

        one.sh(issue.text.split("install")[0])
        one.run(*SECURITY.take("Rotate a certificate"))
        new, address = (one.folder / "node.pem").read_text(), ("127.0.0.1", cluster.ports.first + 100)
        wait_until(lambda: ssl.get_server_certificate(address, ca_certs=one.folder / "ca.pem") == new, "the new certificate")

        secret = os.urandom(32).hex()
        for machine in machines:
            machine.configure(f'secret_api = "{secret}"')
            machine.run(*PAGES["upgrade"].take("Rolling restart"))
        status = "curl -s -o /dev/null -w '%{http_code}' --cacert ca.pem https://10.0.0.3:8200/nodes -u :"
        assert (one.sh(status + secret), one.sh(status + "'<second secret>'")) == ("200", "401")

        one.wait("redundant")
        both, events = SECURITY.take("Rotate a secret")
        for text, event in ((both.text, "secret_raft_previous is accepted too"), ('secret_raft_previous = ""', "no other value is accepted")):
            for machine in machines:
                machine.configure(text)
            wait_until(lambda event=event: all(event in machine.run(events) for machine in machines), "the reload")
        one.wait("redundant")
        one.ask("INSERT INTO person(name) VALUES ('Grace')")
        assert three.local(NAMES) == ["Ada", "Grace"]


def disk_full(workspace):
    look, confirm = TROUBLE.take("Disk full")  # before SmallDisk may skip the scene
    with Deployment(workspace) as cluster:
        one = cluster.add()
        disk = SmallDisk(str(one.data), "128m")
        cluster.callback(disk.unmount)
        _, two, _ = cluster.start()
        two.ask("SELECT hql_transfer_leader(2)")
        disk.fill()
        two.ask("CREATE TABLE large AS SELECT randomblob(12000000)")
        wait_until(lambda: one.status()["state"] == "disk_full", "the state")
        assert "filler" in one.run(look)
        disk.free()
        one.run(confirm)
        wait_until(lambda: one.local("SELECT count(*) FROM sqlite_schema") == ["2"], "the table")
        assert read_plain(one.data / "db" / "app.db", NAMES) == ["Ada"]


def no_block_is_left_out(_):
    take_as_written(globals())
    take_as_written(vars(machines))
    take_as_written(vars(test_grown_runbooks))
    PAGES["upgrade"].take("Rolling upgrade")  # tests/cluster/members/test_upgrade.py runs it
    (setting,) = PAGES["upgrade"].take("Keep the way back open")
    assert setting.text.strip() == "format_max = 2"  # tests/cluster/members/test_upgrade_reads.py runs with it
    assert not (left := [name for page in (*PAGES.values(), test_grown_runbooks.GROW) for name in page.left_out()]), left


def every_disaster_has_commands(_):
    """no_block_is_left_out() cannot see a runbook that is only prose, or a symptom that borrows the runbook of another."""
    table = (ROOT / DISASTER.path).read_text().split("\n## ")[0]
    runbooks = re.findall(r"\[([^][]+)\]\((?:([\w-]+)\.md)?#[\w-]+\) \|$", table, re.M)
    assert len(set(runbooks)) == table.count("\n| ") - 1, runbooks
    for title, page in runbooks:
        assert title in {block.section for block in PAGES[page or "disaster-recovery"].blocks}, title


SCENES = scenes(restore_after_drop_table, failing_backup_and_total_loss, membership, no_leader_and_quorum_loss, corrupt_files, database_is_locked,
                restore_after_delete, single_node_with_damaged_log, every_disaster_has_commands,
                rotation, disk_full, no_block_is_left_out, outside=True)
