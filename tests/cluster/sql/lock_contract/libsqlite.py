"""A small binding of the system's libsqlite3. ctypes releases the GIL during a call, so a call may block while other threads run."""
import ctypes
from collections.abc import Callable
from ctypes import POINTER, byref, c_char_p, c_int, c_void_p

OK, BUSY, CONSTRAINT, ROW, DONE = 0, 5, 19, 100, 101
BUSY_SNAPSHOT = 517
CODE_NAMES = {OK: "OK", 1: "ERROR", 4: "ABORT", BUSY: "BUSY", 6: "LOCKED", 8: "READONLY", 10: "IOERR", 19: "CONSTRAINT", ROW: "ROW", DONE: "DONE"}
TXN_NONE, TXN_READ, TXN_WRITE = 0, 1, 2
CHECKPOINT_MODES = ("PASSIVE", "FULL", "RESTART", "TRUNCATE")  # in the order of their numbers
OPEN_FLAGS = 0x2 | 0x4 | 0x40 | 0x10000  # READWRITE, CREATE, URI, FULLMUTEX

Row = tuple[str | None, ...]
BusyHandler = ctypes.CFUNCTYPE(c_int, c_void_p, c_int)

library = ctypes.CDLL("libsqlite3.so.0")
for name, result, *parameters in (
    ("open_v2", c_int, c_char_p, POINTER(c_void_p), c_int, c_char_p),
    ("close", c_int, c_void_p),
    ("errmsg", c_char_p, c_void_p),
    ("libversion", c_char_p),
    ("changes", c_int, c_void_p),
    ("extended_errcode", c_int, c_void_p),
    ("enable_load_extension", c_int, c_void_p, c_int),
    ("prepare_v2", c_int, c_void_p, c_char_p, c_int, POINTER(c_void_p), c_void_p),
    ("bind_parameter_count", c_int, c_void_p),
    ("bind_int", c_int, c_void_p, c_int, c_int),
    ("step", c_int, c_void_p),
    ("reset", c_int, c_void_p),
    ("finalize", c_int, c_void_p),
    ("column_count", c_int, c_void_p),
    ("column_text", c_char_p, c_void_p, c_int),
    ("busy_timeout", c_int, c_void_p, c_int),
    ("busy_handler", c_int, c_void_p, BusyHandler, c_void_p),
    ("get_autocommit", c_int, c_void_p),
    ("txn_state", c_int, c_void_p, c_char_p),
    ("wal_checkpoint_v2", c_int, c_void_p, c_char_p, c_int, c_void_p, c_void_p),
):
    function = getattr(library, f"sqlite3_{name}")
    function.restype, function.argtypes = result, parameters


class Statement:
    """A prepared statement. Its methods return primary result codes."""

    def __init__(self, handle: c_void_p) -> None:
        self.handle = handle

    def bind(self, number: int) -> None:
        """Binds ?1, if the statement has it."""
        if library.sqlite3_bind_parameter_count(self.handle):
            assert library.sqlite3_bind_int(self.handle, 1, number) == OK

    def step(self) -> int:
        return library.sqlite3_step(self.handle) & 0xff

    def row(self) -> Row:
        texts = (library.sqlite3_column_text(self.handle, column) for column in range(library.sqlite3_column_count(self.handle)))
        return tuple(None if text is None else text.decode() for text in texts)

    def run(self) -> tuple[int, tuple[Row, ...]]:
        """Steps to the end. The code is OK instead of DONE."""
        rows = []
        while (code := self.step()) == ROW:
            rows.append(self.row())
        return OK if code == DONE else code, tuple(rows)

    def reset(self) -> int:
        return library.sqlite3_reset(self.handle) & 0xff

    def finalize(self) -> int:
        return library.sqlite3_finalize(self.handle) & 0xff


class Connection:
    """Any thread may use it, one at a time."""

    def __init__(self, uri: str) -> None:
        self.handle = c_void_p()
        self.handler = None  # keeps the callback alive
        code = library.sqlite3_open_v2(uri.encode(), byref(self.handle), OPEN_FLAGS, None)
        assert code == OK, f"{uri}: {self.error()}"

    def close(self) -> None:
        assert library.sqlite3_close(self.handle) == OK, self.error()

    def error_text(self) -> str:
        return library.sqlite3_errmsg(self.handle).decode()

    def error(self) -> str:
        return f"{self.error_text()}, code {self.extended_code()}"

    def changes(self) -> int:
        return library.sqlite3_changes(self.handle)

    def extended_code(self) -> int:
        return library.sqlite3_extended_errcode(self.handle)

    def load_extension(self, path: str) -> None:
        library.sqlite3_enable_load_extension(self.handle, 1)
        self.query(f"SELECT load_extension({quote(path)})")

    def prepare(self, sql: str) -> tuple[int, Statement | None]:
        handle = c_void_p()
        code = library.sqlite3_prepare_v2(self.handle, sql.encode(), -1, byref(handle), None) & 0xff
        return code, Statement(handle) if code == OK else None

    def query(self, sql: str) -> tuple[Row, ...]:
        """The rows of a statement that must succeed."""
        _, statement = self.prepare(sql)
        assert statement, f"{sql}: {self.error()}"
        code, rows = statement.run()
        statement.finalize()
        assert code == OK, f"{sql}: {self.error()}"
        return rows

    def set_busy_timeout(self, timeout_ms: int) -> None:
        library.sqlite3_busy_timeout(self.handle, timeout_ms)

    def set_busy_handler(self, try_again: Callable[[int], bool]) -> None:
        """`try_again` gets the number of its earlier calls for the same lock."""
        self.handler = BusyHandler(lambda _, calls: int(try_again(calls)))
        library.sqlite3_busy_handler(self.handle, self.handler, None)

    def checkpoint(self, mode: str) -> int:
        return library.sqlite3_wal_checkpoint_v2(self.handle, b"main", CHECKPOINT_MODES.index(mode), None, None) & 0xff

    def autocommit(self) -> bool:
        return library.sqlite3_get_autocommit(self.handle) != 0

    def txn_state(self) -> int:
        return library.sqlite3_txn_state(self.handle, b"main")


def quote(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"
