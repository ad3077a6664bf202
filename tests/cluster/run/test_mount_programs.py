"""Programs that the launcher cannot preload, and that get the mount without an option: one in pure Go, and one that is linked with musl.

Each plays the scenario of applications/deployment.py twice: from a first start in WAL mode, and from an import with a rollback journal.
scripts/soak mount runs them.
"""
import os
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from applications.deployment import SOURCES, Deployment, NotesService, need, run  # noqa: E402
from go_programs import with_module  # noqa: E402
from harness import read_proc, scenes  # noqa: E402
from harness.other_sqlite import source_of  # noqa: E402
from support.mount import need_mount  # noqa: E402

# The service of applications/notes_ncruces.go. Each request has a thread and a connection of its own.
MUSL_PROGRAM = r"""
#include "sqlite3.c"
#include <arpa/inet.h>

static int execute(const char* sql, const char* parameter, char** text) {
  sqlite3* db;
  sqlite3_stmt* statement = 0;
  char* pragmas = sqlite3_mprintf("PRAGMA busy_timeout = 60000; PRAGMA journal_mode = %s", getenv("JOURNAL_MODE"));
  int rc = sqlite3_open("notes.db", &db);
  if (rc == SQLITE_OK) rc = sqlite3_exec(db, pragmas, 0, 0, 0);
  if (rc == SQLITE_OK) rc = sqlite3_prepare_v2(db, sql, -1, &statement, 0);
  if (rc == SQLITE_OK && parameter) rc = sqlite3_bind_text(statement, 1, parameter, -1, SQLITE_STATIC);
  if (rc == SQLITE_OK) rc = sqlite3_step(statement);
  *text = strdup(rc == SQLITE_ROW ? (const char*)sqlite3_column_text(statement, 0) : sqlite3_errmsg(db));
  sqlite3_finalize(statement);
  sqlite3_close(db);
  sqlite3_free(pragmas);
  return rc == SQLITE_ROW ? 200 : rc == SQLITE_DONE ? 201 : 500;
}

static void* serve(void* client) {
  char request[200], header[200], body[200] = "", *text;
  size_t size = 0;
  if (fgets(request, sizeof request, client)) {
    while (fgets(header, sizeof header, client) && header[0] != '\r') sscanf(header, "Content-Length: %zu", &size);
    int status;
    if (size > 0 && size < sizeof body && fread(body, size, 1, client) == 1) {
      status = execute("INSERT INTO notes (text) VALUES (?)", body + strlen("text="), &text);
    } else if (strstr(request, " /version ")) {
      status = execute("SELECT json_array(sqlite_version())", 0, &text);
    } else {
      status = execute("SELECT json_group_array(text) FROM notes", 0, &text);
    }
    dprintf(fileno(client), "HTTP/1.0 %d \r\n\r\n%s", status, text);
    free(text);
  }
  fclose(client);
  return 0;
}

int main(int count, char** words) {
  if (strcmp(words[1], "migrate") == 0) {
    char* error;
    if (execute("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT NOT NULL)", 0, &error) == 201) return 0;
    fprintf(stderr, "%s\n", error);
    return 1;
  }
  struct sockaddr_in address = {AF_INET, htons(atoi(words[1])), {htonl(INADDR_LOOPBACK)}};
  int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (bind(listener, (struct sockaddr*)&address, sizeof address) == 0 && listen(listener, 16) == 0) {
    pthread_t thread;
    for (FILE* client; (client = fdopen(accept(listener, 0, 0), "r")) && pthread_create(&thread, 0, serve, client) == 0;) pthread_detach(thread);
  }
  perror("notes");
  return 1;
}
"""


def play_both_journal_modes(workspace, name, program):
    def check_mount(deployment):
        for copy in deployment.copies:
            assert "hql-mount\n" in [read_proc(f"/proc/{pid}/comm") for pid in copy.processes()]

    for mode in ("wal", "delete"):
        application = NotesService(name, [program], JOURNAL_MODE=mode)
        application.options = ("--lost-write", "error")  # the scenario kills the node of a program, and expects the program to go on
        deployment = Deployment(workspace, application, mode)
        with deployment if mode == "wal" else deployment.prepare_import():
            deployment.play(check_mount)


def ncruces(workspace):
    need_mount()
    module = "github.com/ncruces/go-sqlite3"
    play_both_journal_modes(workspace, module, with_module(Path(SOURCES, "notes_ncruces.go"), module))


def musl(workspace):
    need_mount()
    compiler, folder = need("musl-gcc", "musl-tools"), Path(workspace.path, "source")
    folder.mkdir()
    (folder / "sqlite3.c").write_bytes(source_of("newest", str(folder)))
    (folder / "notes.c").write_text(MUSL_PROGRAM, encoding="utf-8")
    run([compiler, "-O0", "-o", "notes", "notes.c"], folder)
    assert "interpreter: /lib/ld-musl-" in run(["readelf", "--program-headers", "notes"], folder, LC_ALL="C")
    play_both_journal_modes(workspace, "musl", str(folder / "notes"))


SCENES = scenes(ncruces, musl, soak=True)
