<?php // apt install php-sqlite3; in php.ini: sqlite3.extension_dir = <the folder of libhiqlite.so>
$boot = new SQLite3(':memory:');
$boot->loadExtension('libhiqlite.so');
$boot->querySingle("SELECT hql_start(), hql_default_vfs(1, 'app.db')"); // this class takes no URI: the file name app.db means the database

$db = new SQLite3('app.db');
$db->exec('CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)');
$db->exec("INSERT INTO t(name) VALUES ('from SQLite3')");
$row = $db->querySingle('SELECT sqlite_version() AS version, count(*) AS number FROM t', true);
echo "SQLite $row[version], rows $row[number]\n";

// Each line of the input is a query. Print its value, or its error.
$db->enableExceptions(true);
while ($sql = fgets(STDIN)) {
    try {
        echo $db->querySingle($sql), "\n";
    } catch (Exception $error) {
        echo $error->getMessage(), "\n";
    }
}
