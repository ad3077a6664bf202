"""Django's own back end for SQLite; only the name of the database means a replicated one."""
from __future__ import annotations

from typing import Any
from urllib.parse import quote

from django.db.backends.sqlite3 import base

import hiqlite


class _Cursor(base.SQLiteCursorWrapper, hiqlite.Cursor):
    pass


class DatabaseWrapper(base.DatabaseWrapper):
    def get_connection_params(self) -> dict[str, Any]:
        name = str(self.settings_dict["NAME"])
        parameters = super().get_connection_params()
        parameters.setdefault("factory", hiqlite.Connection)
        if not name.startswith("file:"):  # a test database in memory has such a name
            parameters["database"] = f"file:{quote(name)}?vfs=hiqlite"
            parameters.setdefault("timeout", 30)
            hiqlite.start_once()
        pipeline = parameters.pop("pipeline", None)  # of OPTIONS; sqlite3.connect() does not know it
        if pipeline is not None:
            uri = str(parameters["database"])
            parameters["database"] = f"{uri}{'&' if '?' in uri else '?'}pipeline={quote(pipeline)}"
        return parameters

    def create_cursor(self, name: str | None = None) -> Any:
        return self.connection.cursor(factory=_Cursor)
