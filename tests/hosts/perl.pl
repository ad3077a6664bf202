# cpan DBD::SQLite
use strict;
use DBI;

my $boot = DBI->connect('dbi:SQLite:dbname=:memory:', '', '', { RaiseError => 1 });
$boot->sqlite_enable_load_extension(1);
$boot->sqlite_load_extension('./libhiqlite');
$boot->selectrow_array('SELECT hql_start()');

my $db = DBI->connect('dbi:SQLite:uri=file:app.db?vfs=hiqlite', '', '', { RaiseError => 1 });
$db->do('CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)');
$db->do('INSERT INTO t(name) VALUES (?)', undef, 'from Perl');
printf "SQLite %s, rows %d\n", $db->selectrow_array('SELECT sqlite_version(), count(*) FROM t');

# Each line of the input is a query. Print its value, or its error.
$| = 1;
$db->{PrintError} = 0;
while (my $sql = <STDIN>) {
    print eval { $db->selectrow_array($sql) } // $db->errstr, "\n";
}
