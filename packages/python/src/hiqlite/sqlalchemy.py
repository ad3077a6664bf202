"""create_engine("hiqlite:///app.db"): SQLAlchemy's SQLite, on a replicated database. See python.md for what to know about transactions."""
from __future__ import annotations

from typing import Any

from sqlalchemy import pool, util
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite
from sqlalchemy.engine import URL

import hiqlite

_OPTION_TYPES = {"timeout": float, "detect_types": int, "cached_statements": int, "check_same_thread": bool}


class Dialect(SQLiteDialect_pysqlite):
    driver = "hiqlite"
    supports_statement_cache = True

    @classmethod
    def get_pool_class(cls, url: URL) -> type[pool.Pool]:
        return pool.QueuePool

    def create_connect_args(self, url: URL) -> tuple[list[Any], dict[str, Any]]:
        options = dict(url.query)
        for name, kind in _OPTION_TYPES.items():
            util.coerce_kw_type(options, name, kind)
        return [url.database], options

    def connect(self, *arguments: Any, **options: Any) -> Any:
        connection = hiqlite.connect(*arguments, **{"check_same_thread": False, **options})
        connection.isolation_level = None  # SQLAlchemy says BEGIN itself, below
        return connection

    def set_isolation_level(self, dbapi_connection: Any, level: Any) -> None:
        super().set_isolation_level(dbapi_connection, level)
        dbapi_connection.isolation_level = None
        dbapi_connection.hiqlite_autocommit = level == "AUTOCOMMIT"

    def detect_autocommit_setting(self, dbapi_conn: Any) -> bool:
        return getattr(dbapi_conn, "hiqlite_autocommit", False)

    def do_begin(self, dbapi_connection: Any) -> None:
        # SQLAlchemy calls this with AUTOCOMMIT too, where nobody would commit.
        if not self.detect_autocommit_setting(dbapi_connection):
            dbapi_connection.execute("BEGIN")
