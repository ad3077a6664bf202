// What `hiqlite run` (cli/run/preloading.cc) tells the preload library, and what the library tells it back (cli/run/program_notes.h).
// Any thread.
#pragma once

#define HQL_RUN_SQL "HIQLITE_RUN_SQL"  // runs when the extension is loaded
#define HQL_RUN_FILES \
  "HIQLITE_RUN_FILES"  // the names of the mapped files, each between slashes; for --check, behind "check"
#define HQL_RUN_PATTERNS "HIQLITE_RUN_PATTERNS"  // the mapped patterns for fnmatch(), each with a newline behind it
#define HQL_RUN_FOLDERS "HIQLITE_RUN_FOLDERS"    // the missing folders of mapped paths, each with a newline behind it
#define HQL_RUN_FENCE "HIQLITE_RUN_FENCE"        // the extension reads it (vfs/process/launcher_fence.h)
#define HQL_RUN_NO_FUNCTIONS "HIQLITE_RUN_NO_FUNCTIONS"  // set: connections get no hql_* functions
#define HQL_RUN_ALLOW_RESET "HIQLITE_RUN_ALLOW_RESET"    // "1": the launcher has --allow-reset
#define HQL_RUN_LAUNCHER \
  "HIQLITE_RUN_LAUNCHER"  // the launcher's user id, its abstract socket and a secret, between spaces

// A note is one packet on a connection of its own. It has the secret and these texts, each with a zero behind it.
// The launcher closes the connection when it has done what the note asks for.
enum NoteField {
  kNoteSecret,
  kNoteLibrary,  // the file that has this copy of SQLite
  kNoteVersion,  // as sqlite3_libversion_number(); 0: unknown
  kNoteProblem,  // why the copy is not reached, and the remedy; or empty
  kNotePath,     // the database that it opens; empty: the copy was just found
  kNoteWait,     // what the process waits for: one of the three below, or nothing
  kNoteFields,
};
#define WAIT_FOR_RESET "1"          // that file is missing or empty, under --allow-reset
#define WAIT_FOR_PATH "path"        // that file is no original placeholder, and may lack its folder
#define WAIT_FOR_FOLDERS "folders"  // those of all mapped paths
#define NOTE_SIZE_MAX 12288
// The one problem that the mount has too.
#define NOTE_WITHOUT_LOCKS "it opens a file with immutable=1 or nolock=1, which is refused; turn that off"

// Under --check, a SQLite that has used its stand-in opens files with this flag. It has no effect on a regular file, and /proc shows it.
#define CHECK_OPEN_FLAG O_ASYNC

#ifndef __cplusplus
// Takes over the settings, early: php-fpm and others clear their environment. False: there are none, or this process is `hiqlite` itself.
// Once, before the other functions.
int read_settings(void);
const char* setting_sql(void);  // null: there are no settings
int withholds_functions(void);
int has_reader_functions(void);
// Before the extension is loaded. Puts HQL_RUN_FENCE back if the program has cleared its environment, as php-fpm does. 0: out of memory.
int restore_fence(void);
const char* extension_path(void);
int is_check(void);
int has_mappings(void);  // only --check may have none
// By the name of the file, so it may say yes too often. `path` is absolute.
int may_be_mapped(const char* path);

// Sends a note, unless this process has sent the same one lately. It waits for the launcher where that must act before the open: to import
// a plain file, or to give its node to the user of this process.
void tell_launcher(const char* library, int version, const char* problem, const char* path);
// For a process that needs the folder of a mapped path before any open.
void await_folders(void);
// One line on standard error. It is dropped if that is a full or closed pipe.
__attribute__((format(printf, 1, 2))) void print_line(const char* format, ...);
// `filename`: as xOpen gets it for a database, with its URI parameters behind it. Null: it has no such parameter.
const char* uri_parameter(const char* filename, const char* key);
// Says once that this database is not replicated.
void warn_of_plain_file(const char* filename);
// FNV-1a. Never 0.
unsigned long long hash_text(unsigned long long seed, const char* text);
#endif
