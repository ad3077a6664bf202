"""Applications of Django and SQLAlchemy as python.md tells it: the code of that page, and applications that know nothing of replication. Each
has four gunicorn workers on a follower of three nodes; both write to one database, and workers are killed. Then sums and unique numbers hold."""
import collections
import contextlib
import http.client
import os
import re
import signal
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import EXTENSION, PATIENCE, STEADY, Cluster, free_ports, host_environment, read_plain, scaled, scenes, wait_until  # noqa: E402
from packages import pip_packages  # noqa: E402

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
WORKERS = 4
KILLED = 3  # workers of each application

DJANGO = {"bank/__init__.py": "", "bank/models.py": """
from django.db import models


class Account(models.Model):
    name = models.CharField(max_length=50, unique=True)
    balance = models.IntegerField(default=0)


class Deposit(models.Model):
    account = models.ForeignKey(Account, on_delete=models.CASCADE)
    number = models.CharField(max_length=50, unique=True)
""", "bank/views.py": """
from django.db import IntegrityError, transaction
from django.http import HttpResponse

from bank.models import Account, Deposit


def deposit(request, name, number):
    try:
        with transaction.atomic():
            account, _ = Account.objects.get_or_create(name=name)
            account.balance += 1
            account.save()
            Deposit.objects.create(account=account, number=number)
    except IntegrityError:
        return HttpResponse("this number was there before", status=409)
    return HttpResponse("done")
""", "mysite/urls.py": """
from django.urls import path

from bank.views import deposit

urlpatterns = [path("<name>/<number>", deposit)]
"""}

SQLALCHEMY = {"shop.py": """
from sqlalchemy import ForeignKey, select
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from database import engine


class Base(DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "shop_account"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str] = mapped_column(unique=True)
    balance: Mapped[int] = mapped_column(default=0)


class Deposit(Base):
    __tablename__ = "shop_deposit"
    id: Mapped[int] = mapped_column(primary_key=True)
    account_id: Mapped[int] = mapped_column(ForeignKey("shop_account.id"))
    number: Mapped[str] = mapped_column(unique=True)


def application(environ, start_response):
    _, name, number = environ["PATH_INFO"].split("/")
    status = "200 OK"
    try:
        with Session(engine) as session, session.begin():
            account = session.scalars(select(Account).where(Account.name == name)).one()
            account.balance += 1
            session.add(Deposit(account_id=account.id, number=number))
    except IntegrityError:
        status = "409 Conflict"
    start_response(status, [("Content-Length", "0")])
    return []


if __name__ == "__main__":
    Base.metadata.create_all(engine)
    with Session(engine) as session, session.begin():
        session.add_all([Account(name="anna"), Account(name="berta")])
"""}


def installed(program):
    return os.path.join(pip_packages("django", "sqlalchemy", "gunicorn"), "bin", program)


def page(name, config=None):
    """The code of docs/guides/python.md whose first line names that file; with the paths of this test."""
    with open(os.path.join(ROOT, "docs", "guides", "python.md"), encoding="utf-8") as file:
        blocks = re.findall(r"```python\n(# ([\w.]+).*?)```", file.read(), re.S)
    text = next(text for text, first in blocks if first == name)
    return text.replace("/opt/hiqlite/libhiqlite", os.path.abspath(EXTENSION)).replace("/etc/hiqlite/node.toml", config or "")


def kill(pid):
    with contextlib.suppress(ProcessLookupError):  # somebody else was quicker
        os.kill(pid, signal.SIGKILL)


class Site:
    """An application on one node, with gunicorn in front of it and customers who ask again until they have an answer."""

    def __init__(self, folder, config, files):
        self.folder, self.errors = folder, os.path.join(folder, "errors")
        self.server, self.port, self.answers, self.failed = None, free_ports(1), collections.Counter(), []
        for name, text in {**files, "replicated.py": page("replicated.py", config)}.items():
            os.makedirs(os.path.dirname(os.path.join(folder, name)), exist_ok=True)
            with open(os.path.join(folder, name), "a" if name.endswith("settings.py") else "w", encoding="utf-8") as file:
                file.write(text)

    def run(self, *words):
        done = subprocess.run([installed("python"), *words], cwd=self.folder, env=host_environment(), capture_output=True,
                              text=True, timeout=4 * PATIENCE, check=False)
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return done.stdout

    def serve(self, application):
        with open(self.errors, "ab") as log:
            self.server = subprocess.Popen([installed("gunicorn"), "--workers", str(WORKERS), "--bind", f"127.0.0.1:{self.port}",
                                            application], cwd=self.folder, env=host_environment(HOME=self.folder), stdout=log, stderr=log)

    def workers(self):
        found = subprocess.run(["pgrep", "-P", str(self.server.pid)], capture_output=True, text=True, check=False).stdout.split()
        return [int(pid) for pid in found]

    def ask(self, path):
        """The status; None: the worker was killed, or there is none yet."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=2 * PATIENCE)
        try:
            connection.request("GET", path)
            return connection.getresponse().status
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def deposit(self, name, number):
        """Who has no answer does not know whether it was done, and asks again with the same number."""
        def answered():
            status = self.ask(f"/{name}/{number}")
            self.answers[status] += 1
            return status in (200, 409)
        wait_until(answered, f"an answer to deposit {number}", 4 * PATIENCE)

    def customer(self, me, count):
        try:
            for number in range(count):
                self.deposit(("anna", "berta")[number % 2], f"{me}-{number}")
                if me < KILLED and number == count // 2:
                    kill(self.workers()[-1])
        except (AssertionError, OSError, IndexError) as error:
            self.failed.append(f"{type(error).__name__} {error}")

    def finish(self):
        self.server.terminate()
        assert self.server.wait(timeout=PATIENCE) == 0
        with open(self.errors, encoding="utf-8", errors="replace") as log:
            return collections.Counter(re.findall(r"^[\w.]*(?:sqlite3|utils)\.(\w+Error\b[^\n]*)", log.read(), re.M))


def two_frameworks(workspace):
    cluster = Cluster(workspace, 3, STEADY).start().wait_healthy()
    count = scaled(12, 100, 1000)
    sites = []
    try:
        first, second = cluster.followers()
        folder = os.path.join(workspace.path, "django")
        os.makedirs(folder)
        subprocess.run([installed("django-admin"), "startproject", "mysite", folder], check=True)
        django = Site(folder, first.config, {**DJANGO, "mysite/settings.py": page("settings.py") + 'INSTALLED_APPS += ["bank"]\n'})
        sites.append(django)
        shop = Site(os.path.join(workspace.path, "shop"), second.config,
                    {**SQLALCHEMY, "database.py": page("database.py"), "plain.py": page("plain.py")})
        sites.append(shop)
        django.run("manage.py", "makemigrations", "bank")
        assert "Applying bank.0001_initial... OK" in django.run("manage.py", "migrate")
        shop.run("shop.py")
        shop.run("plain.py")
        django.serve("mysite.wsgi")
        shop.serve("shop")
        customers = [threading.Thread(target=site.customer, args=(me, count)) for me in range(2 * WORKERS) for site in sites]
        for thread in customers:
            thread.start()
        for thread in customers:
            thread.join()
        errors = [site.finish() for site in sites]
        print(*[dict(site.answers) for site in sites], *errors)
        assert not [site.failed for site in sites if site.failed], [site.failed for site in sites]
        assert set(errors[0] + errors[1]) <= {"OperationalError: database is locked", "OperationalError) database is locked"}, errors
        cluster.wait_equal("app.db")
        wanted = sorted(f"{me}-{number}" for me in range(2 * WORKERS) for number in range(count))
        for server in cluster.servers:
            for table in ("bank", "shop"):
                assert sorted(read_plain(server.file("app.db"), f"SELECT number FROM {table}_deposit")) == wanted
                assert read_plain(server.file("app.db"), f"SELECT sum(balance) FROM {table}_account") == [str(len(wanted))]
            assert read_plain(server.file("app.db"), "SELECT count(*) FROM visit") == ["1"]
        cluster.stop()
    finally:
        for site in sites:
            if site.server is not None and site.server.poll() is None:
                for pid in [*site.workers(), site.server.pid]:
                    kill(pid)
                site.server.wait()
        cluster.kill()


SCENES = scenes(two_frameworks, outside=True)
