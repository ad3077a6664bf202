<?php // PHP's PDO. The protocol is in ../driver_client.py.
const INSERT = 'INSERT INTO entries (token, part, counted) VALUES (?, ?, ?)';
const NEWEST = 'SELECT id, token, part FROM entries ORDER BY id DESC LIMIT 4';
const BUSY = 5;

if (getenv('EXTENSION')) {
    $boot = new SQLite3(':memory:');
    $boot->enableExceptions(true);
    $boot->loadExtension(basename(getenv('EXTENSION')) . '.so');
    $boot->exec(getenv('START'));
}
$db = new PDO('sqlite:' . getenv('DATABASE'), options: [PDO::ATTR_TIMEOUT => 5]);
$reader = new PDO('sqlite:' . getenv('DATABASE'), options: [PDO::ATTR_TIMEOUT => 5]);

function say(array $message): void
{
    echo json_encode($message) . "\n";
}

function work(object $request): void
{
    say(['working' => $request->token]);
    usleep($request->work_ms * 1000);
}

function codeOf(PDOException $error): int
{
    return $error->errorInfo[1] ?? 0;
}

function add(PDO $db, object $request, int $part, ?int $counted = null): int
{
    $db->prepare(INSERT)->execute([$request->token, $part, $counted]);
    return (int) $db->lastInsertId();
}

function addTwo(PDO $db, object $request): array
{
    $ids = [add($db, $request, 1), add($db, $request, 2)];
    work($request);
    return ['ids' => $ids];
}

function repeatWhileBusy(callable $commit): void
{
    while (true) {
        try {
            $commit();
            return;
        } catch (PDOException $error) {
            if (codeOf($error) !== BUSY) {
                throw $error;
            }
        }
        usleep(50000);
    }
}

// PDO keeps a flag of its own. It misses a BEGIN in SQL, and stays set when SQLite has rolled back by itself. A savepoint makes sure that
// there is a transaction to roll back.
function rollBack(PDO $db): void
{
    $db->exec('SAVEPOINT any');
    $db->inTransaction() ? $db->rollBack() : $db->exec('ROLLBACK');
}

$idioms = [
    'insert' => fn ($request) => ['ids' => [add($db, $request, 1)]],
    'returning' => function ($request) use ($db) {
        $statement = $db->prepare(INSERT . ' RETURNING id');
        $statement->execute([$request->token, 1, null]);
        $id = $statement->fetchColumn();
        work($request);
        $statement->closeCursor();
        return ['ids' => [$id]];
    },
    'transaction' => function ($request) use ($db) {
        $db->beginTransaction();
        $result = addTwo($db, $request);
        $db->commit();
        return $result;
    },
    'commit_again' => function ($request) use ($db) {
        $db->beginTransaction();
        $result = addTwo($db, $request);
        repeatWhileBusy(fn () => $db->commit());
        return $result;
    },
    'release_again' => function ($request) use ($db) {
        $db->exec('SAVEPOINT outer');
        $result = addTwo($db, $request);
        repeatWhileBusy(fn () => $db->exec('RELEASE outer'));
        return $result;
    },
    'savepoints' => function ($request) use ($db) {
        $db->beginTransaction();
        $first = add($db, $request, 1);
        $db->exec('SAVEPOINT inner');
        add($db, $request, 0);
        work($request);
        $db->exec('ROLLBACK TO inner');
        $second = add($db, $request, 2);
        $db->commit();
        return ['ids' => [$first, $second]];
    },
    'increment' => function ($request) use ($db, $reader) {
        $db->exec('BEGIN IMMEDIATE');
        $counted = $reader->query('SELECT n FROM counter')->fetchColumn() + 1;
        work($request);
        $db->prepare('UPDATE counter SET n = ?')->execute([$counted]);
        $id = add($db, $request, 1, $counted);
        $db->exec('COMMIT');
        return ['ids' => [$id], 'counted' => $counted];
    },
    'read' => fn () => ['rows' => $reader->query(NEWEST)->fetchAll(PDO::FETCH_NUM)],
    'read_and_roll_back' => function () use ($db) {
        $db->exec('BEGIN IMMEDIATE');
        $rows = $db->query(NEWEST)->fetchAll(PDO::FETCH_NUM);
        $db->exec('ROLLBACK');
        return ['rows' => $rows];
    },
];

function answer(PDO $db, callable $idiom, object $request): array
{
    for ($attempt = 1; ; $attempt++) {
        try {
            return $idiom($request);
        } catch (PDOException $error) {
            try {
                rollBack($db);
            } catch (PDOException $second) {
                rollBack($db); // the transaction has ended, but PDO's flag is still set
                return ['error' => $second->getMessage(), 'code' => codeOf($second), 'in_rollback' => true];
            }
            if ($attempt === $request->attempts || codeOf($error) !== BUSY) {
                return ['error' => $error->getMessage(), 'code' => codeOf($error)];
            }
        }
    }
}

say(['idioms' => array_keys($idioms), 'concurrency' => 1]);
while ($line = fgets(STDIN)) {
    $request = json_decode($line);
    say(['token' => $request->token] + answer($db, $idioms[$request->idiom], $request));
}
