# One program for each driver of docs/guides/languages.md; scripts/hosts runs them all.
if(NOT HQL_SANITIZE)
  hql_python_test(hosts SCRIPT run.py ARGS shell.sql python_host.py LABELS hosts)
  hql_python_test(hosts_outside SCRIPT run.py
    ARGS apsw_host.py pysqlite3_host.py node_sqlite.mjs better_sqlite3.cjs php_pdo.php php_sqlite3.php ruby.rb LABELS hosts outside)
  hql_python_test(hosts_soak SCRIPT run.py ARGS bun.mjs deno.mjs perl.pl tcl.tcl Java.java go.go rust.rs LABELS soak)
  hql_python_test(hosts_omitted_routines SCRIPT test_omitted_routines.py LABELS hosts)
endif()
