"""The steps of test_file_use.py: what programs do to site/data/app.db and to its folder.

Each line of its input is a step and its arguments, in JSON. It answers with ["ok", value] or ["error", text].
With the argument `writer`, a second process adds rows to the table `log` all the time.
"""
import contextlib
import fcntl
import json
import mmap
import os
import shutil
import sqlite3
import subprocess
import sys
import tarfile
import zipfile

FOLDER, PATH, COPY = "site/data", "site/data/app.db", "out/data/app.db"
ROWS = "SELECT group_concat(x) FROM t"
LOGGED = "SELECT count(*) FROM log"
WRITER = f"""
import select, sqlite3, sys
db = sqlite3.connect({PATH!r}, isolation_level=None, timeout=600)
while not select.select([sys.stdin], [], [], 0.004)[0]:
    db.execute("INSERT INTO log(filler) SELECT zeroblob(CASE WHEN max(id) > 400 THEN 0 ELSE 5000 END) FROM log")
"""
TRY_FCNTL = f"import fcntl, sys; fcntl.lockf(open({PATH!r}, 'r+b'), int(sys.argv[1]) | fcntl.LOCK_NB, 1000)"
PHP_COPY = f"$size = filesize('{PATH}'); file_put_contents('{COPY}', fread(fopen('{PATH}', 'rb'), $size));"
PHP_TWICE = (f"$a = new PDO('sqlite:{PATH}'); $b = new SQLite3('{PATH}'); $b->busyTimeout(600000);"
             f"$a->exec('INSERT INTO t VALUES (' . $argv[1] . ')'); echo $b->querySingle('{ROWS}');")
TOOLS = {
    "cp": f"cp {PATH} {COPY}", "cp -r": f"cp -r {FOLDER} out", "cp -a": f"cp -a {FOLDER} out", "cp -l": f"cp -rl {FOLDER} out",
    "tar": "tar -C site -cf out/all.tar data && tar -C out -xf out/all.tar", "rsync": f"rsync -a {FOLDER} out",
    "zip": "(cd site && zip -qry ../out/all.zip data) && unzip -qo out/all.zip -d out", "cat": f"cat <{PATH} >{COPY}",
    "dd": f"dd if={PATH} of={COPY} bs=100 status=none", "php": 'php -r "$PHP_COPY"', "install": f"install -m 644 {PATH} {COPY}",
}
FACTS = {
    "realpath": f"realpath --relative-to=. {PATH}", "type": f"stat -c '%F %h' {PATH}", "find": f"find {FOLDER} -type f -name '*.db'",
    "test": f"test -f {PATH} -a ! -L {PATH} -a -r {PATH} -a -w {PATH} -a -s {PATH} -a {PATH} -ef {PATH}",
    "df": f"test $(df --output=avail {PATH} | tail -1) -gt 0", "listing": f"ls -A {FOLDER} | grep -v -e -wal -e -shm",
    "chmod": f"chmod 640 {PATH} && stat -c %a {PATH}", "touch": f"touch {PATH}", "header": f"head -c 15 {PATH}",
    "pages": f"echo $(($(stat -c %s {PATH}) % 4096))", "side files": f"rm -f {PATH}-journal",
    "own link": f"ln -sfn data/app.db site/link && sqlite3 -cmd '.timeout 600000' site/link '{ROWS}'",
}
LOSSES = {
    "rm": f"rm {PATH}", "mv": f"mv {PATH} site/old.db", "mv folder": f"mv {FOLDER} site/old", "empty": f": >{PATH}",
    "append": f"echo text >>{PATH}", "truncate": f"truncate -s 4096 {PATH}", "overwrite": f"cp /etc/passwd {PATH}",
    "replace": f"cp /etc/passwd {FOLDER}/new.txt && mv {FOLDER}/new.txt {PATH} || {{ rm {FOLDER}/new.txt; false; }}",
}
connections = {}


def shell(command, *words):
    done = subprocess.run(["sh", "-c", command, "sh", *words], capture_output=True, text=True, env={**os.environ, "PHP_COPY": PHP_COPY})
    if done.returncode != 0:
        raise OSError(done.stderr or f"exit code {done.returncode}")
    return done.stdout.strip()


def connect(path=PATH, parameters=""):
    return sqlite3.connect(f"file:{path}?{parameters}", uri=True, isolation_level=None, timeout=600)


def one(db, sql):
    return db.execute(sql).fetchall()[0][0]


def connection(number):
    if number not in connections:
        connections[number] = connect(*((PATH,), (os.path.realpath(PATH),), (PATH, "psow=0"), (PATH, "mode=ro"))[number])
    return connections[number]


def copy_so_much(size_of):
    size = os.path.getsize(PATH)
    with open(PATH, "rb", 0) as file, open(COPY, "wb") as copy:
        size = os.fstat(file.fileno()).st_size if size_of == "file" else size
        logged = one(connection(0), LOGGED)
        while "writer" in sys.argv and one(connection(0), LOGGED) == logged:
            continue
        copy.write(file.read(size))


def copy_mapped():
    with open(PATH, "rb") as file, open(COPY, "wb") as copy:
        copy.write(mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE, mmap.PROT_READ))


def archive(module, add):
    with module("out/all", "w") as made:
        getattr(made, add)(PATH, "data/app.db")
    with module("out/all", "r") as made:
        made.extractall("out")


COPIES = {
    **{name: lambda command=command: shell(command) for name, command in TOOLS.items()},
    "copyfile": lambda: shutil.copyfile(PATH, COPY), "copytree": lambda: shutil.copytree(FOLDER, "out/data", symlinks=True, dirs_exist_ok=True),
    "tarfile": lambda: archive(tarfile.open, "add"), "zipfile": lambda: archive(zipfile.ZipFile, "write"), "mmap": copy_mapped,
    "size of the file": lambda: copy_so_much("file"), "size of the path": lambda: copy_so_much("path"),
}


class Steps:
    def rows(self, number=0):
        return one(connection(number), ROWS)

    def insert(self, number, value):
        connection(number).execute("INSERT INTO t VALUES (?)", (value,))

    def set_mode(self, number, mode):
        return one(connection(number), f"PRAGMA journal_mode = {mode}") in (mode, "wal")

    def close(self, number):
        if number in connections:
            connections.pop(number).close()

    def php(self, value):
        return shell('php -r "$1" "$2"', PHP_TWICE, str(value))

    def fact(self, name):
        return shell(FACTS[name])

    def lose(self, name):
        return shell(LOSSES[name])

    def copy(self, name):
        """Whether the copy is sound, whole and fresh, and its rows. Those are then deleted."""
        shutil.rmtree("out", ignore_errors=True)
        os.makedirs("out/data")
        logged = one(connection(0), LOGGED)
        COPIES[name]()
        with contextlib.closing(connect(COPY, "mode=rw")) as db:
            found = one(db, "PRAGMA integrity_check"), one(db, f"SELECT count(*) = max(id) AND max(id) >= {logged} FROM log"), one(db, ROWS)
            if name != "cp -l":
                db.execute("DELETE FROM t")
        return found

    def lock(self, kind, held, wanted):
        """Whether another process gets its lock beside ours, and after it."""
        def is_granted():
            flock = ["flock", "-n", "-s" if wanted == fcntl.LOCK_SH else "-x", PATH, "true"]
            return subprocess.run(flock if kind == "flock" else [sys.executable, "-c", TRY_FCNTL, str(wanted)], capture_output=True).returncode == 0

        self.close_all()  # the close below would end their locks
        with open(PATH, "r+b") as file:
            fcntl.flock(file, held) if kind == "flock" else fcntl.lockf(file, held, 1000)
            beside = is_granted()
        return beside, is_granted()

    def close_all(self):
        for number in list(connections):
            self.close(number)

    def take_turns(self):
        """Two jobs read a counter, and store the next number."""
        job = f"""n=$(sqlite3 -cmd '.timeout 600000' {PATH} 'SELECT n FROM counter') && sleep 0.1 &&
                  sqlite3 -cmd '.timeout 600000' {PATH} "UPDATE counter SET n = $n + 1" """
        shell(f'flock {PATH} sh -c "$1" & flock {PATH} sh -c "$1" && wait $!', job)
        return one(connection(0), "SELECT n FROM counter")

    def other_file(self, number):
        name = f"{FOLDER}/note{number}.txt"
        return shell(f"echo {number} >>{name}.new && chmod 664 {name}.new && mkdir -p {FOLDER}/more && mv {name}.new {FOLDER}/more/last && "
                     f"cat {FOLDER}/more/last >>{name} && stat -c '%a %s' {FOLDER}/more/last && cat {name}")


def main():
    connection(0).executescript("BEGIN; CREATE TABLE t AS SELECT 0 AS x; CREATE TABLE counter AS SELECT 0 AS n;"
                                "CREATE TABLE log(id INTEGER PRIMARY KEY, filler); INSERT INTO log VALUES (1, 0); COMMIT")
    with subprocess.Popen([sys.executable, "-c", WRITER if "writer" in sys.argv else ""], stdin=subprocess.PIPE) as writer:
        for line in sys.stdin:
            step, *arguments = json.loads(line)
            try:
                answer = "ok", getattr(Steps(), step)(*arguments)
            except (OSError, ValueError, sqlite3.Error) as error:
                answer = "error", str(error)
            print(json.dumps(answer), flush=True)
    return writer.returncode


if __name__ == "__main__":
    sys.exit(main())
