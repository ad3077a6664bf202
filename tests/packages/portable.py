"""The binaries of a release (scripts/packages --portable) on old systems, each in a chroot. Needs root, micromamba, mmdebstrap and Ruby.
"""
import glob
import os
import re
import shutil
import stat
import sys

import pytest
from bare_system import BareSystem
from installing import (
    ROOT,
    attempt,
    built,
    check_symbols,
    in_folders,
    minimal_debian,
    need,
    node22,
    pinned,
    program_of,
    replicated_run,
    run,
    skip,
    write,
)

# isort: split
from harness import named, prepared, scenes

pytestmark = pytest.mark.xdist_group("packages")  # they share build/stage

TARBALL = "-glibc2.28-x86_64.tar.gz"
WHEEL = "-manylinux_2_28_x86_64.whl"

# Three nodes with TLS lose one, and go on. A backup restores.
CLUSTER = """
export HQL_TLS_AUTO_CERTIFICATES=true
hiqlite generate-config --nodes 3 --port 8100 --out cluster >&2
for n in 1 2 3; do hiqlite serve -c cluster/node$n.toml >&2 & eval node$n=$!; done
export HQL_CONFIG=cluster/node2.toml
hiqlite status --wait redundant >&2
hiqlite exec 'CREATE TABLE t AS SELECT 7' >&2
kill -9 $node1; wait $node1 || true
hiqlite exec 'INSERT INTO t VALUES (8)' >&2
hiqlite backup >&2
hiqlite restore -o before.db >&2
kill $node2 $node3; wait $node2 $node3
sqlite3 before.db 'SELECT * FROM t'
"""

# The owner of a node dies, and the other process starts `hiqlite serve` (base/os/spawn.cc has code for an old glibc). It inherits no descriptor.
HEIR = """import glob, hiqlite, os, subprocess, sys
owner = subprocess.Popen([sys.executable, '-c', 'import hiqlite; hiqlite.start(); print(flush=True); input()'], stdin=-1, stdout=-1)
owner.stdout.readline()
db = hiqlite.connect('app.db', timeout=60)
os.set_inheritable(os.open('page', os.O_RDONLY), True)
owner.kill()
owner.wait()
print(db.execute("SELECT hql_counter_add('k', 5)").fetchone()[0])
[server] = [path for path in glob.glob('/proc/[0-9]*') if b'--while-used' in open(path + '/cmdline', 'rb').read()]
print(os.readlink(server + '/cwd'), [fd for fd in glob.glob(server + '/fd/*') if os.path.realpath(fd) == '/user/page'])
"""


def unpack(system, ending, place):
    os.mkdir(system.root + place)
    run(["tar", "-xf", built(ending), "--strip-components=1"], system.root + place)


def check_tarball(system):
    unpack(system, TARBALL, "/opt/hiqlite")
    assert system.run("PATH=/opt/hiqlite/bin:$PATH" + CLUSTER) == "7\n8\n"
    assert system.run("echo a-password | /opt/hiqlite/bin/hiqlite hash-password").startswith("$argon2id$")


def check_npm(system):
    shutil.copy(node22(), system.root + "/usr/bin")
    os.makedirs(system.home + "/js/node_modules")
    os.chmod(system.home + "/js", 0o777)
    unpack(system, ".tgz", "/user/js/node_modules/hiqlite")
    write(system.home, "js/page", program_of("npm", "js"))
    assert system.run("node page; node page", "/user/js") == "1\n2\n"
    assert system.run(replicated_run("node_modules/hiqlite/bin/hiqlite", "node"), "/user/js") == "1\n3\n"


def install_wheel(system, python):
    shutil.copy(built(WHEEL), system.home)
    write(system.home, "page", program_of("python", "python"))
    system.run(f"{python} -m venv venv; venv/bin/pip install --no-index ./hiqlite-*.whl")


def conda_system(folder, glibc):
    """Only glibc, as conda-forge's sysroot has it. The shell, Python and sqlite3 keep their libraries in /opt/conda, where our files do not look."""
    if os.geteuid() != 0:
        skip("a chroot needs root", "root")
    root = folder + "/root"
    run([need("micromamba"), "create", "--yes", "--quiet", "--no-rc", "--prefix", root + "/opt/conda", "--relocate-prefix", "/opt/conda",
         "--override-channels", "--channel", "conda-forge", f"sysroot_linux-64={glibc}", "python=3.11", "sqlite>=3.45", "bash", "coreutils"], folder)
    run(["cp", "-aT", "opt/conda/x86_64-conda-linux-gnu/sysroot", "."], root)
    for name in ("dev", "proc", "tmp"):
        os.makedirs(f"{root}/{name}", exist_ok=True)
    os.chmod(root + "/tmp", 0o1777)
    for name, minor in (("null", 3), ("urandom", 9)):
        os.mknod(f"{root}/dev/{name}", stat.S_IFCHR, os.makedev(1, minor))
        os.chmod(f"{root}/dev/{name}", 0o666)
    if not os.path.lexists(root + "/bin"):
        os.symlink("usr/bin", root + "/bin")
    for name, program in (("sh", "bash"), ("env", "env"), ("python3", "python3"), ("sqlite3", "sqlite3")):
        os.symlink("/opt/conda/bin/" + program, f"{root}/usr/bin/{name}")
    return root


def on_glibc(glibc):
    def scene(folder):
        with BareSystem(conda_system(folder, glibc)) as system:
            system.user = "65534:65534"
            assert system.run("getconf GNU_LIBC_VERSION") == f"glibc {glibc}\n"
            check_tarball(system)
            install_wheel(system, "python3")
            assert system.run("venv/bin/python page; venv/bin/python page; venv/bin/hiqlite version >&2") == "1\n2\n"
            assert system.run(replicated_run("venv/bin/hiqlite", "python", "venv/bin/python")) == "1\n3\n"
            write(system.home, "heir", HEIR)
            assert system.run("venv/bin/python heir") == "5\n/ []\n"
            for name in ("libstdc++.so.6", "libgcc_s.so.1"):  # for Node.js
                shutil.copy(f"{system.root}/opt/conda/lib/{name}", system.root + "/lib64")
            check_npm(system)
    return scene


def debian11(folder):
    """It has SQLite 3.34.1 and Python 3.9, as RHEL 9 has, and no OpenSSL 3."""
    with BareSystem(minimal_debian(folder, "bullseye", "python3-venv", "sqlite3", "ruby", "ruby-sqlite3")) as system:
        system.user = "nobody"
        check_tarball(system)
        check_npm(system)
        install_wheel(system, "python3")
        shutil.copy(built(".gem"), system.home)
        write(system.home, "page.rb", program_of("ruby", "ruby"))
        system.run("gem install --local --user-install ./hiqlite.gem")
        # What docs/install.md says of an old SQLite.
        for program in ("venv/bin/python page", "ruby page.rb", "sqlite3 :memory: '.load /opt/hiqlite/lib/libhiqlite'"):
            assert "uses SQLite 3.34.1; SQLite 3.35.0 or newer is needed" in system.run(f"! {program} 2>&1"), program
        preload = "export LD_PRELOAD=/opt/hiqlite/lib/libhiqlite-sqlite3.so.0"
        assert system.run(f"{preload}; venv/bin/python page; ruby page.rb") == "1\n2\n"
        assert system.run(f"{preload}; {replicated_run('/opt/hiqlite/bin/hiqlite', 'ruby')}") == "1\n3\n"

        # Where the system has OpenSSL 3 or libsodium, auditwheel takes them for requirements, because our files prefer them.
        run([sys.executable, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--python-version=3.9", "--only-binary=:all:",
             "--target", "judge", pinned("pip", "auditwheel")], system.home)
        verdict = " ".join(system.run("PYTHONPATH=judge python3 -m auditwheel show hiqlite-*.whl").split())
        tag = re.search(r'consistent with the following platform tag: "manylinux_2_(\d+)_x86_64"', verdict)
        assert tag and int(tag[1]) <= 28, verdict


def check_monotonic_waits(folder):
    """The kernel shows by which clock each thread waits (packages/portable/pthread.h)."""
    futex, by_wall_clock = "202", 256
    script = "bin/hiqlite serve >&2 & bin/hiqlite status --wait healthy >&2; cat /proc/$!/task/*/syscall; kill $!; wait $!"
    calls = [line.split() for line in run(["unshare", "--net", "sh", "-c", "ip link set lo up; " + script], folder).splitlines()]
    timed = [int(call[2], 16) for call in calls if call[0] == futex and int(call[4], 16)]
    assert timed and not any(operation & by_wall_clock for operation in timed), calls


def this_system(folder):
    """Here the files use the system's OpenSSL. Some tests of the cluster run with them, because their libraries are newer than Debian's."""
    run(["tar", "-xf", built(TARBALL), "--strip-components=1"], folder)
    check_symbols(folder, built("-glibc2.28-x86_64-symbols.tar.gz"))
    assert re.search(r"libssl\.so\.3 => (/usr)?/lib/", run(["ldd", "bin/hiqlite"], folder))
    for file in [folder + "/bin/hiqlite", *glob.glob(folder + "/lib/*")]:
        with open(file, "rb") as content:
            assert ROOT.encode() not in content.read(), f"{file} has a path of this machine"
    check_monotonic_waits(folder)
    # scripts/carry.py has changed the core. Another copy must still find its token (ext/loader/single_copy.cc).
    both = attempt(["sqlite3", ":memory:", ".load lib/libhiqlite", f".load {ROOT}/build/release/lib/libhiqlite"], folder)
    assert "another copy" in both.stderr, both
    run([sys.executable, "-m", "pytest", "tests/cluster/members/test_three_nodes.py", "tests/cluster/sql/test_write_anywhere.py",
         "tests/cluster/run/test_check.py"], ROOT, HQL_BUILD=folder)


def make_packages():
    run(["scripts/packages", "--portable", "python", "npm", "gem", "tar", "symbols"], ROOT)


OLD_GLIBCS = [named(f"glibc_{version}", on_glibc(version)) for version in ("2.28", "2.34")]
SCENES = scenes(soak=prepared(make_packages, *in_folders(this_system, *OLD_GLIBCS, debian11)))
