"""Stock runtimes that bring a SQLite of their own, and Gitea, under `hiqlite run` on three nodes with default settings.

Each plays the scenario of applications/deployment.py twice: after a first start without a file, and after the import of a file that the
program wrote without the launcher. apsw and Bun run in CI. sqlite-jdbc, Deno and Gitea run in scripts/soak applications.
"""
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from applications.deployment import SOURCES, Deployment, NotesService, need, run  # noqa: E402
from applications.gitea import ALL_ACTIVE_SETTINGS, Gitea  # noqa: E402
from harness import PATIENCE, scenes, wait_until  # noqa: E402

from packages import npm_program, pip_packages, sqlite_jdbc  # noqa: E402  the harness has added its folder


def play_first_start_and_import(workspace, application):
    print("first start", flush=True)
    with Deployment(workspace, application, "first") as deployment:
        deployment.play()
    print("import", flush=True)
    with Deployment(workspace, application, "import").prepare_import() as deployment:
        deployment.play()


def apsw(workspace):
    python = os.path.join(pip_packages("apsw"), "bin", "python")
    name = "apsw " + run([python, "-c", "import apsw; print(apsw.apsw_version())"], "/").strip()
    play_first_start_and_import(workspace, NotesService(name, [python, os.path.join(SOURCES, "notes_apsw.py")]))


def bun(workspace):
    program = npm_program("bun")
    name = "Bun " + run([program, "--version"], "/").strip()
    play_first_start_and_import(workspace, NotesService(name, [program, os.path.join(SOURCES, "notes_bun.mjs")], DO_NOT_TRACK="1"))


def deno(workspace):
    program = npm_program("deno")
    name = "Deno " + run([program, "--version"], "/").split()[1]
    words = [program, "run", "--no-config", "--allow-read", "--allow-write", "--allow-net=127.0.0.1", os.path.join(SOURCES, "notes_deno.mjs")]
    play_first_start_and_import(workspace, NotesService(name, words, DENO_NO_UPDATE_CHECK="1"))


def jdbc(workspace):
    """The driver unpacks its SQLite from the jar into a temporary file, and loads that."""
    java, javac = (need(name, "default-jdk-headless") for name in ("java", "javac"))
    jar = sqlite_jdbc()
    run([javac, "-d", workspace.path, os.path.join(SOURCES, "Notes.java")], "/")
    name = f"{os.path.basename(jar).removesuffix('.jar')}, {run([java, '--version'], '/').splitlines()[0]}"
    application = NotesService(name, [java, f"-Djava.io.tmpdir={workspace.path}", "-cp", f"{jar}:{workspace.path}", "Notes"])
    application.exit_code = 128 + signal.SIGTERM
    play_first_start_and_import(workspace, application)


def gitea(workspace):
    play_first_start_and_import(workspace, Gitea(workspace, ALL_ACTIVE_SETTINGS))


def git(folder, *words):
    return run(["git", "-c", "user.name=Ada", "-c", "user.email=ada@example.com", *words], folder, HOME=folder, no_proxy="127.0.0.1")


def gitea_singleton(workspace):
    """The recipe of docs/guides/run-gitea.md. One machine imports its file, one copy is active, and that copy's machine crashes."""
    application = Gitea(workspace)
    deployment = Deployment(workspace, application)
    copies = deployment.copies

    def wait_for_active(candidates):
        active = wait_until(lambda: next((copy for copy in candidates if copy.status() and application.listens(copy)), None), "an active Gitea")
        application.ask(active, "/api/healthz")
        assert sorted(application.read(active)) == sorted(deployment.notes)
        return active

    def write_and_push(copy, note):
        """A push runs Gitea's hooks, which are further processes of the program."""
        application.write(copy, note)
        deployment.notes.append(note)
        folder = os.path.join(workspace.path, note)
        git(workspace.path, "clone", application.git_url(copy), folder)
        git(folder, "commit", "--allow-empty", "--message", note)
        git(folder, "push", "origin", f"HEAD:refs/heads/{note}")
        assert [each for each in copies if application.listens(each)] == [copy], "several copies are active"

    deployment.write_plain_notes()
    for copy in copies:
        copy.node.program = application.hiqlite
        copy.node.start(before=application.as_user)
    copies[0].run(*copies[0].run_words("--import"), *application.words, "migrate")
    deployment.options = ["--singleton", "gitea"]
    with deployment:
        first = wait_for_active(copies)
        write_and_push(first, "Before")
        first.node.kill()
        first.kill()
        others = [copy for copy in copies if copy is not first]
        second = wait_for_active(others)
        write_and_push(second, "After")
        second.launcher.terminate()
        assert second.launcher.wait(timeout=4 * PATIENCE) == 0
        third = wait_for_active([copy for copy in others if copy is not second])
        assert application.branches(third) == {"Before": "Before", "After": "After"}


SCENES = scenes(apsw, bun, outside=True, soak=(jdbc, deno, gitea, gitea_singleton))
