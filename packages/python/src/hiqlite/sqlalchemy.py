"""create_engine("hiqlite:///app.db"): SQLAlchemy's SQLite, on a replicated database. See python.md for what to know about transactions."""
from sqlalchemy import pool
from sqlalchemy.dialects.sqlite.pysqlite import SQLiteDialect_pysqlite

import hiqlite


class Dialect(SQLiteDialect_pysqlite):
    driver = "hiqlite"
    supports_statement_cache = True

    @classmethod
    def get_pool_class(cls, url):
        return pool.QueuePool

    def create_connect_args(self, url):
        return [url.database], dict(url.query)

    def connect(self, *arguments, **options):
        connection = hiqlite.connect(*arguments, check_same_thread=False, **options)
        connection.isolation_level = None  # SQLAlchemy says BEGIN itself, below
        return connection

    def do_begin(self, dbapi_connection):
        dbapi_connection.execute("BEGIN")


