"""The packages that scripts/packages builds, installed as a user does, each running the program of its own page.
"""
import glob
import os
import shlex
import shutil
import subprocess
import sys

import pytest

from bare_system import BareSystem
from installing import (BUILD, PACKAGES, ROOT, built, check_command, check_symbols, need, node22, npm_words, pin_crates, pinned, pip_install,
                        program_of, replicated_run, run, in_folders, skip, twice, write)

# isort: split
from harness import STEADY, Cluster, prepared, read_plain, scenes, wait_until
from harness.steady_writer import ask
from product_environment import product_environment

pytestmark = pytest.mark.xdist_group("packages")  # they share build/stage


def debs():
    """Those for this machine."""
    return glob.glob(f"{PACKAGES}/*_{run(['dpkg', '--print-architecture'], ROOT).strip()}.deb")


def check_whole(pattern):
    """The package that is installed there has all that its files need. To run them does not show it: this machine has the libraries."""
    [package] = glob.glob(pattern)
    program = os.path.join(package, "bin", "hiqlite")
    run([os.path.join(ROOT, "scripts", "check_binaries.py"), "2.36", package], package)
    assert {"libuv1", "libssl3", "Apache-2.0"} <= set(os.listdir(os.path.join(package, "licenses")))
    assert run([program, "version"], package).startswith("hiqlite ")


def deb(folder):
    for path in debs():
        run(["dpkg-deb", "-x", path, "."], folder)
    library = next(path for path, _, files in os.walk(os.path.join(folder, "usr", "lib")) if "libhiqlite.so" in files)
    script = ".load libhiqlite\nSELECT hql_start('{}');\n.open file:app.db?vfs=hiqlite\nCREATE TABLE t(a);\n"
    shell = subprocess.run(["sqlite3"], input=script, cwd=folder, capture_output=True, text=True, check=False,
                           env={**product_environment(), "LD_LIBRARY_PATH": library})
    assert shell.stdout == "1\n" and not shell.stderr, shell
    check_command(folder + "/usr/bin/hiqlite")
    with open(os.path.join(folder, "usr", "share", "man", "man1", "hiqlite.1"), encoding="utf-8") as page:
        assert ".SS hiqlite restore" in page.read()
    assert os.path.exists(folder + "/etc/hiqlite/hiqlite.toml") and os.path.exists(folder + "/usr/lib/systemd/system/hiqlite.service")
    assert not os.path.exists(folder + "/usr/etc")


def unpack_arm64(folder):
    """Returns the root of its libraries, and the command that runs a program for arm64."""
    emulator = need("qemu-aarch64-static")
    for name in os.listdir(PACKAGES):
        if name.endswith("_arm64.deb"):
            run(["dpkg-deb", "-x", os.path.join(PACKAGES, name), "."], folder)
    system = os.path.join(ROOT, "build", "arm64-root")
    library = os.path.join(folder, "usr", "lib", "aarch64-linux-gnu")
    return system, [emulator, "-L", system, "-E", f"LD_LIBRARY_PATH={library}"]


def arm64(folder):
    system, emulated = unpack_arm64(folder)
    script = ".load libhiqlite\nSELECT hql_start('{}');\n.open file:app.db?vfs=hiqlite\nCREATE TABLE t(a);\n"
    script += "INSERT INTO t VALUES (7);\nSELECT a FROM t;\n"
    shell = subprocess.run([*emulated, os.path.join(system, "usr", "bin", "sqlite3")], input=script, cwd=folder, capture_output=True, text=True,
                           check=False)
    assert shell.stdout == "1\n7\n" and not shell.stderr, shell
    assert run([*emulated, os.path.join(folder, "usr", "bin", "hiqlite"), "version"], folder).startswith("hiqlite ")


def arm64_in_cluster(workspace):
    """Beside two nodes of this machine, the emulated node follows, wins an election, is killed as the leader, and follows again."""
    _, emulated = unpack_arm64(workspace.path)
    cluster = Cluster(workspace, 3, STEADY)
    arm, *natives = cluster.servers
    as_arm64 = ["sh", "-c", f'exec {shlex.join([*emulated, workspace.path + "/usr/bin/hiqlite"])} "$@"']  # drops the native command
    arm.start(before=as_arm64)
    for server in natives:
        server.start()
    cluster.wait_healthy()
    assert "qemu-aarch64" in os.readlink(f"/proc/{arm.process.pid}/exe")
    arm.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, fraction, filling)")
    acknowledged = []

    def write_through_each_node():
        for server in 2 * [server for server in cluster.servers if server.alive()]:
            row = len(acknowledged)
            server.execute(f"INSERT INTO t VALUES ({row}, {row} + 0.5, randomblob(20000))")
            acknowledged.append(f"{row}|{row}.5|20000")

    def make_leader(server):
        if cluster.leader() is not server:
            ask(natives[0], f"SELECT hql_transfer_leader({server.node_id})")
        wait_until(lambda: cluster.leader() is server, f"node {server.node_id} to lead")

    make_leader(natives[0])
    write_through_each_node()
    # The other survivor misses rows, so only the emulated node can win.
    natives[1].kill()
    write_through_each_node()
    natives[0].kill()
    natives[1].start()
    assert cluster.leader() is arm
    write_through_each_node()
    natives[0].start()
    cluster.wait_healthy()
    make_leader(arm)
    write_through_each_node()
    arm.kill()
    assert cluster.leader() in natives
    write_through_each_node()
    arm.start(before=as_arm64)
    cluster.wait_healthy()
    assert arm.status()["role"] == "follower"
    write_through_each_node()
    cluster.wait_equal()
    for server in cluster.servers:
        assert read_plain(server.file(), "SELECT id, fraction, length(filling) FROM t ORDER BY id") == acknowledged, server.node_id
        assert read_plain(server.file(), "PRAGMA integrity_check") == ["ok"], server.node_id
    cluster.stop()
    natives[0].run("verify", "--data-dir", arm.data_dir)


def python(folder):
    interpreter = os.path.join(folder, "venv", "bin", "python")
    run(pip_install(folder, built(".whl")), folder)
    check_whole(folder + "/venv/lib/*/site-packages/hiqlite")
    check_command(folder + "/venv/bin/hiqlite", "python", interpreter)
    twice([interpreter, write(folder, "page.py", program_of("python", "python"))], folder)
    # A Python that cannot load extensions.
    other = """import hiqlite
hiqlite._boot = hiqlite._load_by_symbols()
print(hiqlite.connect('app.db').execute('SELECT count(*) FROM t').fetchone()[0])
"""
    assert run([interpreter, write(folder, "other.py", other)], folder) == "2\n"
    # scripts/carry.py has changed the core. Another copy must still find its token (ext/loader/single_copy.cc).
    second = """import hiqlite, sqlite3, sys
db = hiqlite.connect('app.db')
db.enable_load_extension(True)
try:
    db.load_extension(sys.argv[1])
except sqlite3.Error as error:
    print(error)
"""
    assert "another copy" in run([interpreter, write(folder, "second.py", second), os.path.join(BUILD, "lib", "libhiqlite.so")], folder)


def npm(folder):
    node = node22()
    run(npm_words(need("npm"), built(".tgz")), folder)
    check_whole(folder + "/node_modules/hiqlite")
    check_command(folder + "/node_modules/.bin/hiqlite", "node", node)
    twice([node, "--no-warnings", write(folder, "page.cjs", program_of("npm", "js"))], folder)


def tar(folder):
    run(["tar", "-xf", built(f"{os.uname().machine}.tar.gz"), "--strip-components=1"], folder)
    check_whole(folder)
    check_command(folder + "/bin/hiqlite")
    # What docs/install.md says of a system with an old SQLite.
    bundled = {"LD_PRELOAD": folder + "/lib/libhiqlite-sqlite3.so.0"}
    assert run(["sh", "-ec", replicated_run(folder + "/bin/hiqlite", "python", sys.executable)], folder, **bundled) == "1\n3\n"
    check_symbols(folder, built("-symbols.tar.gz"))
    # The check of every package can fail: this build needs a newer glibc than a release may.
    refused = subprocess.run([os.path.join(ROOT, "scripts", "check_binaries.py"), "2.28", folder], capture_output=True, text=True, check=False)
    assert refused.returncode == 1 and "libhiqlite-core.so: needs GLIBC_2.34" in refused.stderr and "needs GLIBCXX_" in refused.stderr, refused


def gem(folder):
    run([need("gem"), "install", "--install-dir", "gems", "--no-document", "--local", "--ignore-dependencies", built(".gem")], folder)
    check_whole(folder + "/gems/gems/hiqlite-*")
    places = f"{folder}/gems:"  # and the system's, which has sqlite3
    check_command(folder + "/gems/bin/hiqlite", "ruby", GEM_PATH=places)
    twice([need("ruby"), write(folder, "page.rb", program_of("ruby", "ruby"))], folder, GEM_PATH=places)


def go(folder):
    words = [need("go")]
    run([*words, "mod", "init", "page"], folder)
    run([*words, "mod", "edit", "-require=github.com/libhiqlite/hiqlite-go@v0.0.0",
         f"-replace=github.com/libhiqlite/hiqlite-go@v0.0.0={ROOT}/packages/go"], folder)
    write(folder, "main.go", program_of("go", "go"))
    run([*words, "mod", "tidy"], folder)
    run([*words, "build", "-o", "page", "."], folder)
    twice(["./page"], folder, HIQLITE_EXTENSION=os.path.join(BUILD, "lib", "libhiqlite.so"))


def rust(folder):
    cargo = need("cargo")
    run([cargo, "init", "--name", "page", "--vcs", "none", "."], folder)
    pin_crates(folder)
    run([cargo, "add", "--path", os.path.join(ROOT, "packages", "rust")], folder)
    write(folder, "src/main.rs", program_of("rust", "rust"))
    run([cargo, "build", "-q"], folder, CARGO_TARGET_DIR=os.path.join(BUILD, "rust-package"),
        HIQLITE_EXTENSION=os.path.join(BUILD, "lib", "libhiqlite.so"))
    twice([os.path.join(BUILD, "rust-package", "debug", "page")], folder, HIQLITE_EXTENSION=os.path.join(BUILD, "lib", "libhiqlite.so"))


def bare_deb(system):
    for path in debs():
        shutil.copy(path, system.home)
    system.install("./libsqlite3-mod-hiqlite_*.deb sqlite3")
    assert system.run("sqlite3 :memory: '.load libhiqlite' 'SELECT hql_start()' '.open file:app.db?vfs=hiqlite' 'CREATE TABLE t(a)'") == "1\n"
    system.install("./hiqlite_*.deb")
    # The first two commands stand for systemd.
    system.run("""install -d -o hiqlite -g hiqlite -m 0700 /var/lib/hiqlite
        setpriv --reuid hiqlite --regid hiqlite --clear-groups $(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/hiqlite.service) &
        FILE=/etc/hiqlite/hiqlite.toml
        hiqlite status -c $FILE --wait healthy
        hiqlite exec -c $FILE 'CREATE TABLE t AS SELECT 7'
        hiqlite backup -c $FILE
        hiqlite restore -c $FILE -o before.db
        kill $!; wait $!""")
    assert system.run("sqlite3 before.db 'SELECT * FROM t'") == "7\n"
    assert system.run(replicated_run("hiqlite", "sqlite3")) == "1\n3\n"


def bare_docker(system):
    command, health = system.follow(os.path.join(ROOT, "packages", "docker", "Dockerfile"), ROOT)
    assert system.run("id -u") == "999\n", "the user of the Helm chart"
    system.run(f"{command} & hiqlite status --wait healthy; {health}; hiqlite exec 'CREATE TABLE t(a)'; kill $!; wait $!", "/")
    assert system.run("exec hiqlite run --db /data/app.db -- sqlite3 /data/app.db 'SELECT hql_barrier() > 0'", "/") == "1\n"


def bare_page(system, package, install, interpreter, kind, page):
    """A user without rights installs the package, runs its page, and then the program in it."""
    shutil.copy(package, system.home)
    write(system.home, "page", page)
    system.user = "nobody"
    assert not glob.glob(system.root + "/usr/lib/*/libuv.so*"), "the system is not bare"
    system.run(install)
    assert system.run(f"{interpreter} page; {interpreter} page") == "1\n2\n"
    program = system.run("find . -path '*/hiqlite*/bin/hiqlite'").strip()
    assert system.run(f"echo a-password | {program} hash-password").startswith("$argon2id$")
    served = f"{program} serve >&2 & {program} status --wait healthy >&2; {interpreter} page; kill $!; wait $!"
    assert system.run(served) == "3\n"
    assert system.run(replicated_run(program, kind, interpreter)) == "1\n3\n"


def bare_python(system):
    system.install("python3-venv")
    bare_page(system, built(".whl"), "python3 -m venv venv; venv/bin/pip install ./hiqlite-*.whl", "venv/bin/python", "python",
              program_of("python", "python"))


def bare_npm(system):
    # Not Debian's Node: it would bring libuv and OpenSSL.
    shutil.copy(node22(), system.root + "/usr/local/bin")
    os.mkdir(system.root + "/opt/npm")
    run(npm_words(need("npm"), pinned("npm", "npm@10")), system.root + "/opt/npm")
    bare_page(system, built(".tgz"), "/opt/npm/node_modules/.bin/npm install --offline ./hiqlite-*.tgz", "node", "node", program_of("npm", "js"))


def bare_gem(system):
    system.install("ruby ruby-sqlite3")
    bare_page(system, built(".gem"), "gem install --local --user-install ./hiqlite.gem", "ruby", "ruby", program_of("ruby", "ruby"))


def bare(folder):
    if os.geteuid() != 0:
        skip("a chroot needs root", "root")
    need("gem")
    need("ip")
    base = os.path.join(folder, "debian")
    run([need("mmdebstrap"), "--quiet", "--variant=minbase", "bookworm", base], folder)
    for test in (bare_deb, bare_docker, bare_python, bare_npm, bare_gem):
        with BareSystem(base) as system:
            test(system)
        print(f"ok  {test.__name__}", flush=True)


def with_packages(scene, *words):
    """Makes the scene's packages first. --built, because other tests are running the programs of build/release."""
    return prepared(lambda: run(["scripts/packages", "--built", *(words or [scene.__name__])], ROOT), scene)[0]


SCENES = scenes(outside=in_folders(*map(with_packages, (deb, python, npm, gem)), with_packages(tar, "tar", "symbols")),
                soak=(*in_folders(go, rust, with_packages(arm64, "--arm64", "deb"), with_packages(bare, "deb", "python", "npm", "gem")),
                      with_packages(arm64_in_cluster, "--arm64", "deb")))
