// The extension that tests load instead of libhiqlite under `--attached` (harness.py, tests/acceptance). It loads the real one, and puts two
// functions in front of it. hql_start() first starts `hiqlite serve` for the configuration, so that the host attaches. hql_stop() also stops that
// server. The server ends with its host, in the same way. So a test of a host that owns its node runs unchanged in an attached process.
#include <fcntl.h>
#include <signal.h>
#include <sqlite3ext.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

SQLITE_EXTENSION_INIT1

static sqlite3* real;  // a connection with the functions of libhiqlite alone
static pid_t server;   // 0: none
static pid_t host;     // that started it; a forked child leaves it alone

static void stop_server(void) {
  if (server == 0 || host != getpid()) return;
  kill(server, SIGTERM);
  waitpid(server, NULL, 0);
  server = 0;
}

// Returns when it is ready or has failed. After a failure the real hql_start() meets the same error, and reports it.
static void start_server(const char* config) {
  int ready[2];
  if (server != 0 || pipe(ready) != 0) return;
  char number[16];
  snprintf(number, sizeof number, "%d", ready[1]);
  host = getpid();
  server = fork();
  if (server == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int nothing = open("/dev/null", O_RDWR);
    for (int fd = 0; fd <= STDERR_FILENO; ++fd) dup2(nothing, fd);
    execl(PROGRAM, PROGRAM, "serve", "--while-used", "--ready-fd", number, config != NULL ? "-c" : NULL, config, NULL);
    _exit(1);
  }
  close(ready[1]);
  char line[4096];
  if (server < 0) server = 0;
  if (read(ready[0], line, sizeof line) <= 0) stop_server();
  close(ready[0]);
}

// Whether the real function succeeded.
static int pass_on(sqlite3_context* context, const char* name, int count, sqlite3_value** values) {
  sqlite3_str* const text = sqlite3_str_new(real);
  sqlite3_str_appendf(text, "SELECT %s(", name);
  for (int i = 0; i < count; ++i) sqlite3_str_appendall(text, i == 0 ? "?" : ",?");
  sqlite3_str_appendall(text, ")");
  char* const sql = sqlite3_str_finish(text);
  sqlite3_stmt* statement = NULL;
  sqlite3_prepare_v2(real, sql, -1, &statement, NULL);
  for (int i = 0; i < count; ++i) sqlite3_bind_value(statement, i + 1, values[i]);
  const int done = sqlite3_step(statement) == SQLITE_ROW;
  if (done) {
    sqlite3_result_value(context, sqlite3_column_value(statement, 0));
  } else {
    sqlite3_result_error(context, sqlite3_errmsg(real), -1);
    sqlite3_result_error_code(context, sqlite3_extended_errcode(real));
  }
  sqlite3_finalize(statement);
  sqlite3_free(sql);
  return done;
}

static int note_owner(void* owns, int count, char** values, char** names) {
  (void)names;
  *(int*)owns = count == 1 && values[0] != NULL && strtol(values[0], NULL, 10) == getpid();
  return 0;
}

static void start(sqlite3_context* context, int count, sqlite3_value** values) {
  if (count == 0) start_server(NULL);
  if (count == 1 && sqlite3_value_type(values[0]) == SQLITE_TEXT)
    start_server((const char*)sqlite3_value_text(values[0]));
  if (!pass_on(context, "hql_start", count, values)) return;
  int owns = 0;
  sqlite3_exec(real, "SELECT json_extract(hql_status('brief'), '$.pid')", note_owner, &owns, NULL);
  if (owns) sqlite3_result_error(context, "--attached: this host owns the node, so the test would show nothing", -1);
}

static void stop(sqlite3_context* context, int count, sqlite3_value** values) {
  if (pass_on(context, "hql_stop", count, values)) stop_server();
}

__attribute__((visibility("default"))) int sqlite3_extension_init(sqlite3* db, char** error,
                                                                  const sqlite3_api_routines* api) {
  SQLITE_EXTENSION_INIT2(api)
  int rc = sqlite3_load_extension(db, EXTENSION, NULL, error);
  if (rc == SQLITE_OK && real == NULL) {
    rc = sqlite3_open(":memory:", &real);  // libhiqlite adds its functions to every new connection
    atexit(stop_server);
  }
  const int flags = SQLITE_UTF8 | SQLITE_DIRECTONLY;
  if (rc == SQLITE_OK) rc = sqlite3_create_function(db, "hql_start", -1, flags, NULL, start, NULL, NULL);
  if (rc == SQLITE_OK) rc = sqlite3_create_function(db, "hql_stop", -1, flags, NULL, stop, NULL, NULL);
  return rc == SQLITE_OK ? SQLITE_OK_LOAD_PERMANENTLY : rc;
}
