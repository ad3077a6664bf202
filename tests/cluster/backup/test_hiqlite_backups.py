"""The backups of Hiqlite restore, encrypted or plain (docs/guides/from-hiqlite.md, "Move your data")."""
import base64
import os
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from backup_steps import state
from harness import Server, Workspace, scenes, wait_until
from harness.hiqlite_files import encrypt, make_directory
from harness.s3 import S3
from s3_node import node

KEY = bytes(range(32))
KEYS = {"enc_keys": ["newer/" + base64.b64encode(bytes(32)).decode(), "old/" + base64.b64encode(KEY).decode()]}
NAME = "backup_node_2_1767225600.sqlite"


def database(workspace: Workspace) -> bytes:
    sql = "CREATE TABLE large AS SELECT randomblob(300000) b"
    return make_directory(os.path.join(workspace.path, "source"), 3, sql=sql, in_wal=False).read_bytes()


def total(server: Server, db: str = "hiqlite.db") -> str:
    return str(wait_until(lambda: server.execute("SELECT sum(v) FROM t", db, check=False).stdout.strip(), "the rows"))


def from_a_file(workspace: Workspace) -> None:
    plain, file, out = database(workspace), Path(workspace.path, "any name"), Path(workspace.path, "plain.db")
    server = node(workspace, KEYS)
    for chunk_kib in (4, 128, 1024):  # a full last chunk, a short one, only one
        file.write_bytes(encrypt(plain, "old", KEY, chunk_kib))
        server.run("restore", "--from", str(file), "-o", str(out), "--integrity-check")
        assert out.read_bytes() == plain
        out.unlink()
    whole = encrypt(plain, "old", KEY, 4)
    flipped = whole[:9000] + bytes([whole[9000] ^ 1]) + whole[9001:]
    for wrong, text in ((whole[:-(4096 + 16)], "cut off"), (whole[:10], "end is missing"), (flipped, "after 8192 bytes"), (b"text", "neither"),
                        (encrypt(plain, "newer", KEY), "not the key"), (encrypt(plain, "lost", KEY), '"lost", which is not in enc_keys')):
        file.write_bytes(wrong)
        done = server.run("restore", "--from", str(file), "-o", str(out), check=False)
        assert done.returncode != 0 and text in done.stderr and not list(out.parent.glob("plain.db*")), (text, done.stderr)
    file.write_bytes(whole)
    Path(workspace.path, "link").symlink_to(file)
    assert total(server.start(HQL_BACKUP_RESTORE=f"file:{workspace.path}/link")) == "6"
    for words in (["import", "--db", "a.db", str(file)], ["shell", "hiqlite.db", f"SELECT hql_import('{file}', 'a.db')"]):
        assert "hiqlite restore --from FILE" in server.run(*words, check=False).stderr, words
    wait_until(lambda: not Path(server.data_dir, "begin-work").exists(), "the plain copy to go")


def from_its_bucket(workspace: Workspace) -> None:
    """Its objects are at the top of the bucket, whatever our s3_prefix is."""
    s3, plain, out = S3(workspace), database(workspace), Path(workspace.path, "plain.db")
    for name, body in ((NAME, encrypt(plain, "old", KEY)), (NAME + ".bak", b"x"), ("backup_node_3_1700000000.sqlite", b"x")):
        assert s3.ask("PUT", name, body)[0] == 200
    keyless = node(workspace, {**s3.settings(), "backup_restore": "s3:" + NAME}, "keyless").start()
    wait_until(lambda: '"old", which is not in enc_keys' in state(keyless)["error"], "the error")
    assert '"old", which is not in enc_keys' in keyless.run("check-config", check=False).stderr
    for words in ([], ["--id", "backup_node_1_1.sqlite"]):
        assert f'backup_restore = "s3:{NAME}"' in keyless.run("restore", "-o", str(out), *words, check=False).stderr, words
    server = node(workspace, {**s3.settings(), **KEYS, "s3_prefix": "ours/"})
    server.run("restore", "--id", NAME, "-o", str(out), "--dry-run")
    assert "one state" in server.run("restore", "--id", NAME, "--index", "1", "-o", str(out), check=False).stderr
    server.run("restore", "--id", NAME, "-o", str(out))
    assert out.read_bytes() == plain
    assert total(server.start(HQL_BACKUP_RESTORE="s3:" + NAME)) == "6"
    server.execute(f"SELECT hql_restore('{NAME}', json_object('as', 'again.db'))")
    assert total(server, "again.db") == "6"


SCENES = scenes(from_a_file, outside=(from_its_bucket,))
