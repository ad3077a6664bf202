<?php // apt install php-sqlite3; in php.ini: sqlite3.extension_dir = <the folder of libhiqlite.so>
$boot = new SQLite3(':memory:'); // loads for the whole process; PDO itself can from PHP 8.4 on
$boot->loadExtension('libhiqlite.so');
$boot->querySingle('SELECT hql_start()');

$db = new PDO('sqlite:file:app.db?vfs=hiqlite');
$db->exec('CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)');
$db->prepare('INSERT INTO t(name) VALUES (?)')->execute(['from PDO']);
$row = $db->query('SELECT sqlite_version(), count(*) FROM t')->fetch(PDO::FETCH_NUM);
echo "SQLite $row[0], rows $row[1]\n";

// Each line of the input is a query. Print its value, or its error.
while ($sql = fgets(STDIN)) {
    try {
        echo $db->query($sql)->fetchColumn(), "\n";
    } catch (Exception $error) {
        echo $error->getMessage(), "\n";
    }
}
