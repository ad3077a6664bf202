"""Files as Hiqlite, the Rust crate, leaves them. They are made here from its formats (exec/hiqlite_files/); OpenSSL does the encryption."""
import contextlib
import ctypes
import ctypes.util
import hashlib
import os
import shutil
import sqlite3
import struct
import tempfile
from collections.abc import Sequence
from pathlib import Path

# What follows the position in an entry of its log.
WRITE, BLANK, BACKUP = struct.pack("<II", 1, 0) + b"a statement", struct.pack("<I", 0), struct.pack("<IIQq", 1, 5, 1, 0)
TABLES = """CREATE TABLE _metadata(key TEXT NOT NULL CONSTRAINT _metadata_pk PRIMARY KEY, data BLOB NOT NULL);
            CREATE TABLE _migrations(id INTEGER NOT NULL CONSTRAINT _migrations_pk PRIMARY KEY, name TEXT NOT NULL, ts INTEGER NOT NULL,
                                     hash TEXT NOT NULL);
            CREATE TABLE t(v)"""


def position(index: int) -> bytes:
    return struct.pack("<QQQ", 1, 1, index)


def metadata(applied: int, voters: int) -> bytes:
    ids = [struct.pack("<Q", number) for number in range(1, voters + 1)]
    address = struct.pack("<Q", 3) + b"a:1"
    nodes = b"".join(2 * each + 2 * address for each in ids)
    count = struct.pack("<Q", voters)
    return b"\1" + position(applied) + b"\1" + position(0) + struct.pack("<Q", 1) + count + b"".join(ids) + count + nodes + b"\0"


def write_log(folder: Path, entries: Sequence[bytes]) -> None:
    """From index 1 on, two entries in each file."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "meta.hql").write_bytes(b"HQLMETA\1")
    for number, first in enumerate(range(1, len(entries) + 1, 2), 1):
        part = [position(index) + entry for index, entry in enumerate(entries[first - 1:first + 1], first)]
        records = b"".join(struct.pack(">QII", index, 0, len(entry)) + entry + b"\0" for index, entry in enumerate(part, first))
        header = b"HQL_WAL\1" + struct.pack(">QQII", first, first + len(part) - 1, 32, 31 + len(records))
        (folder / f"{number:016}.wal").write_bytes((header + records).ljust(8192, b"\0"))


def make_directory(path: str, rows: int, *, log: Sequence[bytes] | None = None, voters: int = 1, name: str = "hiqlite.db",
                   sql: str = "", in_wal: bool = True) -> Path:
    """A node after a clean stop. Entry i of its log inserts i into t; it has applied `rows` of them. Returns the database."""
    folder = Path(path, "state_machine", "db")
    shutil.rmtree(folder, ignore_errors=True)
    with tempfile.TemporaryDirectory() as scratch, contextlib.closing(sqlite3.connect(Path(scratch, name), isolation_level=None)) as db:
        db.executescript(f"PRAGMA journal_mode = WAL; {TABLES}; PRAGMA wal_checkpoint(TRUNCATE); {sql}")
        db.executemany("INSERT INTO t VALUES (?)", [(row,) for row in range(1, rows + 1)])
        db.execute("INSERT INTO _metadata VALUES ('meta', ?)", [metadata(rows, voters)])
        if not in_wal:
            db.close()
        shutil.copytree(scratch, folder)
    write_log(Path(path, "logs"), [WRITE] * rows if log is None else log)
    return folder / name


def fingerprint(path: str) -> dict[str, tuple[int, int, str]]:
    """Mode, time and content of all that is Hiqlite's in a directory."""
    found = [each for top in Path(path).iterdir() if top.name.startswith(("logs", "state_machine")) for each in (top, *top.rglob("*"))]
    assert found, path
    return {str(each): (each.stat().st_mode, each.stat().st_mtime_ns, hashlib.sha256(each.read_bytes()).hexdigest() if each.is_file() else "")
            for each in found}


def seal(key: bytes, nonce: bytes, plain: bytes) -> bytes:
    openssl = ctypes.CDLL(ctypes.util.find_library("crypto"))
    openssl.EVP_CIPHER_CTX_new.restype = openssl.EVP_chacha20_poly1305.restype = ctypes.c_void_p
    context, cipher = ctypes.c_void_p(openssl.EVP_CIPHER_CTX_new()), ctypes.c_void_p(openssl.EVP_chacha20_poly1305())
    out, tag, size, get_tag = ctypes.create_string_buffer(len(plain)), ctypes.create_string_buffer(16), ctypes.c_int(), 0x10
    assert openssl.EVP_EncryptInit_ex(context, cipher, None, key, nonce) == 1
    assert openssl.EVP_EncryptUpdate(context, out, ctypes.byref(size), plain, len(plain)) == 1
    assert openssl.EVP_EncryptFinal_ex(context, tag, ctypes.byref(size)) == 1
    assert openssl.EVP_CIPHER_CTX_ctrl(context, get_tag, len(tag), tag) == 1
    openssl.EVP_CIPHER_CTX_free(context)
    return out.raw + tag.raw


def encrypt(plain: bytes, key_name: str, key: bytes, chunk_kib: int = 128) -> bytes:
    """As a backup in its bucket."""
    prefix, size = os.urandom(7), chunk_kib * 1024
    chunks = [seal(key, prefix + struct.pack(">I?", number, at + size >= len(plain)), plain[at:at + size])
              for number, at in enumerate(range(0, len(plain), size))]
    return struct.pack(">BBHH", 1, 1, 6 + len(key_name), chunk_kib) + key_name.encode() + prefix + b"".join(chunks)
