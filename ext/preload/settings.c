// See settings.h.
#include "ext/preload/settings.h"

#include <dlfcn.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "ext/preload/launch_state.h"

#define TOLD_MAX 509       // a prime
#define WARNINGS_MAX 100   // a program may create a new file for every request
#define PAGE_SIZE_MIN 512  // the size of a SQLite file is a multiple; that of a placeholder is not
#define OUTPUT_WAIT_MS 50  // as in base/os/output.h
#define FOLDERS_WAIT_MS 5000

static char* sql;
static char* files;
static char* patterns;  // each with a zero behind it, and one more at the end
static char* fence;
static char extension[PATH_MAX + sizeof "libhiqlite.so"];
static struct sockaddr_un launcher = {.sun_family = AF_UNIX};
static char secret[64];
static int launcher_is_root;
static int is_quiet;
static int no_functions;
static int reader_functions;
static int allows_reset;
static atomic_int warnings;
static atomic_ullong told[TOLD_MAX];

int read_settings(void) {
  const char* const given_sql = secure_getenv(HQL_RUN_SQL);
  const char* const given_files = secure_getenv(HQL_RUN_FILES);
  const char* const given_patterns = secure_getenv(HQL_RUN_PATTERNS);
  const char* const given_launcher = secure_getenv(HQL_RUN_LAUNCHER);
  const char* const given_fence = secure_getenv(HQL_RUN_FENCE);
  Dl_info self;
  if (given_sql == NULL || given_files == NULL || strcmp(program_invocation_short_name, "hiqlite") == 0 ||
      dladdr(extension, &self) == 0 || realpath(self.dli_fname, extension) == NULL)
    return 0;
  memcpy(strrchr(extension, '/') + 1, "libhiqlite.so", sizeof "libhiqlite.so");
  if (given_launcher != NULL && sscanf(given_launcher, "%*s %63s %63s", launcher.sun_path + 1, secret) == 2)
    launcher_is_root = given_launcher[0] == '0';
  const char* const level = secure_getenv("HQL_LOG_LEVEL");
  is_quiet = level != NULL && (strcmp(level, "error") == 0 || strcmp(level, "off") == 0);
  no_functions = secure_getenv(HQL_RUN_NO_FUNCTIONS) != NULL;
  const char* const given_readers = secure_getenv(HQL_READER_FUNCTIONS);
  reader_functions = given_readers != NULL && strcmp(given_readers, "1") == 0;
  const char* const given_reset = secure_getenv(HQL_RUN_ALLOW_RESET);
  allows_reset = given_reset != NULL && given_reset[0] == '1' && secret[0] != '\0';
  sql = strdup(given_sql);
  files = strdup(given_files);
  patterns = strdup(given_patterns != NULL ? given_patterns : "");
  for (char* end = patterns; end != NULL && (end = strchr(end, '\n')) != NULL;) *end++ = '\0';
  fence = strdup(given_fence != NULL ? given_fence : "");
  return sql != NULL && files != NULL && patterns != NULL && fence != NULL;
}

int restore_fence(void) { return fence[0] == '\0' || setenv(HQL_RUN_FENCE, fence, 0) == 0; }

const char* setting_sql(void) { return sql; }
int withholds_functions(void) { return no_functions; }
int has_reader_functions(void) { return reader_functions; }
const char* extension_path(void) { return extension; }
int is_check(void) { return files[0] != '/'; }
int has_mappings(void) { return strcmp(files, "check/") != 0 || patterns[0] != '\0'; }

int may_be_mapped(const char* path) {
  const char* const slash = strrchr(path, '/');
  char between[NAME_MAX + 3];
  snprintf(between, sizeof between, "/%s/", slash != NULL ? slash + 1 : path);
  if (strstr(files, between) != NULL) return 1;
  for (const char* pattern = patterns; *pattern != '\0'; pattern += strlen(pattern) + 1)
    if (fnmatch(pattern, path, FNM_PATHNAME) == 0) return 1;  // tidy: allow(locale) it has only * and escapes
  return 0;
}

unsigned long long hash_text(unsigned long long seed, const char* text) {
  for (; *text != '\0'; ++text) seed = (seed ^ (unsigned char)*text) * 0x100000001b3ULL;
  return seed | 1;
}

static atomic_ullong* slot_of(unsigned long long key) { return &told[key % TOLD_MAX]; }

const char* uri_parameter(const char* filename, const char* key) {
  for (const char* at = filename + strlen(filename) + 1; *at != '\0'; at += strlen(at) + 1, at += strlen(at) + 1)
    if (strcmp(at, key) == 0) return at + strlen(at) + 1;
  return NULL;
}

// As base::shell_word(). `out` has room for PATH_MAX bytes; a longer word is cut off.
static const char* shell_word(const char* text, char* out) {
  if (text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,/:=@%")] == '\0')
    return text;
  static const char kQuote[] = "'\\''";
  char* end = out;
  *end++ = '\'';
  for (; *text != '\0' && end < out + PATH_MAX - sizeof kQuote - sizeof "'"; ++text)
    end = *text == '\'' ? mempcpy(end, kQuote, sizeof kQuote - 1) : mempcpy(end, text, 1);
  *end++ = '\'';
  *end = '\0';
  return out;
}

// A pipe that has room takes PIPE_BUF bytes without blocking.
void print_line(const char* format, ...) {
  char line[PIPE_BUF];
  va_list arguments;
  va_start(arguments, format);
  const int length = vsnprintf(line, sizeof line, format, arguments);
  va_end(arguments);
  struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
  if (length < 0 || poll(&output, 1, OUTPUT_WAIT_MS) != 1 || output.revents != POLLOUT) return;
  const size_t end = (size_t)length < sizeof line ? (size_t)length : sizeof line - 1;
  line[end] = '\n';
  while (write(STDERR_FILENO, line, end + 1) < 0 && errno == EINTR) continue;
}

// With vfs=unix the program says that it means a plain file. Deno has files of its own in ~/.cache.
void warn_of_plain_file(const char* filename) {
  if (uri_parameter(filename, "vfs") != NULL) return;
  const unsigned long long key = hash_text(0, filename);
  if (is_quiet || strstr(filename, "/.cache/") != NULL || atomic_exchange(slot_of(key), key) == key ||
      atomic_fetch_add(&warnings, 1) >= WARNINGS_MAX)
    return;
  char word[PATH_MAX];
  print_line("hiqlite: %s was opened as a plain file, which is not replicated; `hiqlite run --db %s` replicates it",
             filename, shell_word(filename, word));
}

static int is_plain_file(const char* path) {
  struct stat info;
  return stat(path, &info) == 0 && S_ISREG(info.st_mode) && info.st_size > 0 && info.st_size % PAGE_SIZE_MIN == 0;
}

// Without a launcher to hear it, the open goes on, and says itself what is wrong. `timeout_ms`: 0 is no limit.
static void send_note(const char* const fields[kNoteFields], int waits, int timeout_ms) {
  struct iovec parts[kNoteFields];
  for (int at = 0; at < kNoteFields; ++at) parts[at] = (struct iovec){(void*)fields[at], strlen(fields[at]) + 1};
  const struct msghdr note = {.msg_iov = parts, .msg_iovlen = kNoteFields};
  const size_t size = offsetof(struct sockaddr_un, sun_path) + 1 + strlen(launcher.sun_path + 1);
  const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | (waits ? 0 : SOCK_NONBLOCK), 0);
  if (fd < 0) return;
  const struct timeval limit = {timeout_ms / 1000, timeout_ms % 1000 * 1000L};
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  char end;
  if (connect(fd, (const struct sockaddr*)&launcher, (socklen_t)size) == 0 && sendmsg(fd, &note, MSG_NOSIGNAL) > 0)
    while (waits && recv(fd, &end, 1, 0) < 0 && errno == EINTR) continue;
  close(fd);
}

static void await_launcher(const char* what, const char* path, int timeout_ms) {
  if (secret[0] == '\0' || is_check()) return;
  const int errno_before = errno;
  send_note((const char* const[kNoteFields]){secret, "", "", "", path, what}, 1, timeout_ms);
  errno = errno_before;
}

int hiqlite_ask_for_reset(const char* path) {
  if (allows_reset && path != NULL) await_launcher(WAIT_FOR_RESET, path, 0);
  return allows_reset;
}

void hiqlite_await_path(const char* path, int timeout_ms) { await_launcher(WAIT_FOR_PATH, path, timeout_ms); }

void await_folders(void) { await_launcher(WAIT_FOR_FOLDERS, "", FOLDERS_WAIT_MS); }

void tell_launcher(const char* library, int version, const char* problem, const char* path) {
  if (secret[0] == '\0') return;
  const int errno_before = errno;
  const uid_t user = geteuid();
  const unsigned long long key = hash_text(hash_text(hash_text(2ULL * user + 1, library), problem), path);
  atomic_ullong* const slot = slot_of(key);
  const int is_new = atomic_load(slot) != key;
  const int waits = !is_check() && (is_plain_file(path) || (is_new && launcher_is_root && user != 0));
  char number[16];
  snprintf(number, sizeof number, "%d", version);
  if (is_new || waits)
    send_note((const char* const[kNoteFields]){secret, library, number, problem, path, ""}, waits, 0);
  atomic_store(slot, key);
  errno = errno_before;
}
