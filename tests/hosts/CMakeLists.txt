# One program for each kind of host (languages.md). Here run those that scripts/setup brings, the newest apsw, whose SQLite is the newest, and
# what else this machine has; scripts/hosts runs all: with pysqlite3_host.py and those that take minutes to build.
if(NOT HQL_SANITIZE)
  hql_python_test(hosts SCRIPT run.py
    ARGS shell.sql python_host.py apsw_host.py node_sqlite.mjs --if-present php_pdo.php php_sqlite3.php ruby.rb perl.pl tcl.tcl
    LABELS hosts TIMEOUT 900)
  set_property(TEST hosts APPEND PROPERTY ENVIRONMENT "HQL_HOSTS_CACHE=${CMAKE_BINARY_DIR}")
endif()
