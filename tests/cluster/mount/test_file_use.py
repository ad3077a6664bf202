"""What programs do to a database's path and folder gives the same under the launcher as on a plain file, or a clear error.

A seed shuffles all steps of programs/file_steps.py, among random writes. Under the launcher a writer works meanwhile; a copy of the plain file
would not survive that. After each step the live rows must be those of the plain file. HQL_SEED is the first seed.
"""
import fcntl
import json
import os
import random
import shutil
import subprocess
import tempfile

from harness import host_environment, new_seed, scaled, scenes
from mount.mounted import MOUNT, with_own_device
from mount.programs import file_steps
from run.launching import AS_NOBODY, NOBODY, PYTHON, Machine, ask, finish, image
from skips import skip
from support.mount import need_mount

LOCKS = fcntl.LOCK_SH, fcntl.LOCK_EX
# The errors that docs/reference/launcher.md names, by step.
ON_THE_MOUNT = {("copy", "cp -l"): ("Invalid cross-device link", "Operation not permitted")}
# With preloading the path is a placeholder. No copy has the data, and these facts differ.
OF_THE_PLACEHOLDER = {("fact", "header"): "This file is a", ("fact", "pages"): "997"}


def steps_of(seed, with_php):
    rng = random.Random(seed)
    steps = [*(("copy", name) for name in file_steps.COPIES), *(("fact", name) for name in file_steps.FACTS),
             *(("lose", name) for name in file_steps.LOSSES), ("take_turns",), ("php", rng.randrange(100)),
             *(("lock", kind, rng.choice(LOCKS), wanted) for kind in ("flock", "fcntl") for wanted in LOCKS)]
    for value in range(30):
        steps.append(rng.choice((("insert", rng.randrange(3), value), ("insert", rng.randrange(3), value), ("rows", rng.randrange(4)),
                                 ("close", rng.randrange(4)), ("other_file", rng.randrange(3)),
                                 ("set_mode", rng.randrange(3), rng.choice(("delete", "truncate", "memory"))))))
    rng.shuffle(steps)
    return [step for step in steps if with_php or "php" not in step]


def take(program, step):
    return json.loads(ask(program, json.dumps(step)) or '["ended", null]')


def is_documented(step, answer, preloads):
    outcome, value = answer
    if not preloads:
        return outcome == "error" and any(text in value for text in ON_THE_MOUNT.get(step, ()))
    return answer == ["error", "file is not a database"] if step[0] == "copy" else answer == ["ok", OF_THE_PLACEHOLDER.get(step, "")]


def compare(seed, plain, launched, preloads, with_php):
    for step in steps_of(seed, with_php):
        if step[0] != "lose":
            expected, answer = take(plain, step), take(launched, step)
            assert expected[0] == "ok", (seed, step, expected)
            assert answer == expected or is_documented(step, answer, preloads), (seed, step, answer, expected)
        elif not preloads:  # there the launcher kills the program, as test_guard.py shows
            assert take(launched, step)[0] == "error", (seed, step)
        assert take(launched, ["rows"]) == take(plain, ["rows"]), (seed, step)
    assert finish(plain) == finish(launched) == 0


def judge(workspace, machine, start, preloads=False, with_php=False):
    """`start` gets the words of the program, and returns its launcher."""
    if not preloads:
        need_mount()
    if missing := [tool for tool in ("rsync", "zip", "unzip", *["php"] * with_php) if not shutil.which(tool)]:
        skip(f"{missing[0]} is missing; `scripts/setup outside` installs it", missing[0])
    first = new_seed()
    for seed in range(first, first + scaled(1, 1, 50)):
        folder = tempfile.mkdtemp(prefix="plain", dir=workspace.path)
        os.makedirs(os.path.join(folder, file_steps.FOLDER))
        machine.call("sh", "-ec", f"rm -rf site node; install -d -o {os.stat(machine.folder).st_uid} site {file_steps.FOLDER}")
        shutil.copy(file_steps.__file__, machine.folder)
        with subprocess.Popen([PYTHON, file_steps.__file__], cwd=folder, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as plain:
            launched = start(*([] if preloads else ["env", "-u", "LD_PRELOAD"]), PYTHON, "file_steps.py", "writer")
            compare(seed, plain, launched, preloads, with_php)


def judge_launcher(workspace, db, options, with_php=False):
    with Machine(workspace, "machine" + str(len(os.listdir(workspace.path)))) as machine:
        judge(workspace, machine, lambda *words: machine.start(*words, db=db, options=["-c", "{}", "--data-dir", "node", *options]),
              not options, with_php)


def single_file_on_the_mount(workspace):
    judge_launcher(workspace, file_steps.PATH, MOUNT)


def pattern_on_the_mount(workspace):
    judge_launcher(workspace, f"{file_steps.FOLDER}/", MOUNT)


def with_preloading(workspace):
    judge_launcher(workspace, file_steps.PATH, [])


def with_php_too(workspace):
    for db, options in (file_steps.PATH, MOUNT), (f"{file_steps.FOLDER}/", MOUNT), (file_steps.PATH, []):
        judge_launcher(workspace, db, options, with_php=True)


def on_the_mount_without_root(workspace):
    with image(workspace) as machine:
        machine.call("sh", "-ec", f"mkdir dev; chown {NOBODY} .")
        for db in file_steps.PATH, f"{file_steps.FOLDER}/*.db":
            def start(*words, db=db):
                launcher = f"{AS_NOBODY} bin/hiqlite run -c {{}} --data-dir node --db '{db}' --mount -- {' '.join(words)}"
                machine.launchers.append(subprocess.Popen(["unshare", "-m", "sh", "-ec", f"{with_own_device('666')}; exec {launcher}"], text=True,
                                                          cwd=machine.folder, env=host_environment(), stdin=subprocess.PIPE, stdout=subprocess.PIPE))
                return machine.launchers[-1]

            judge(workspace, machine, start)


ON_MOUNT = single_file_on_the_mount, pattern_on_the_mount, on_the_mount_without_root
SCENES = scenes(ON_MOUNT[0], slow=(with_preloading, *ON_MOUNT[1:]), outside=(with_php_too,), memory=ON_MOUNT, threads=ON_MOUNT[:2])
