"""SQLAlchemy's ORM and Core, in threads that share the pool of an engine. The listeners are those that its manual advises for SQLite."""
from serving import DATABASE, NEWEST, serve, work
from sqlalchemy import create_engine, event, text
from sqlalchemy import insert as insert_into
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, sessionmaker

engine = create_engine(f"sqlite:///{DATABASE}" + ("&uri=true" if DATABASE.startswith("file:") else ""))
Session = sessionmaker(engine, expire_on_commit=False)


@event.listens_for(engine, "connect")
def connected(connection, _):
    connection.isolation_level = None


@event.listens_for(engine, "begin")
def begins(connection):
    if statement := connection.get_execution_options().get("begin", "BEGIN"):
        connection.exec_driver_sql(statement)


immediate = engine.execution_options(begin="BEGIN IMMEDIATE")
autocommit = engine.execution_options(begin=None)


class Base(DeclarativeBase):
    pass


class Entry(Base):
    __tablename__ = "entries"
    id: Mapped[int] = mapped_column(primary_key=True)
    token: Mapped[str]
    part: Mapped[int]
    counted: Mapped[int | None]


def add(session, request, part):
    session.add(entry := Entry(token=request["token"], part=part))
    session.flush()
    return entry.id


def insert(request):
    with Session.begin() as session:
        session.add(entry := Entry(token=request["token"], part=1))
    return {"ids": [entry.id]}


def returning(request):
    with autocommit.connect() as db:
        result = db.execute(insert_into(Entry).values(token=request["token"], part=1).returning(Entry.id))
        work(request)
        return {"ids": [result.scalar()]}


def transaction(request):
    with Session.begin() as session:
        ids = [add(session, request, 1), add(session, request, 2)]
        work(request)
    return {"ids": ids}


def savepoints(request):
    with Session.begin() as session, session.begin_nested():
        first = add(session, request, 1)
        inner = session.begin_nested()
        add(session, request, 0)
        work(request)
        inner.rollback()
        return {"ids": [first, add(session, request, 2)]}


def increment(request):
    with immediate.begin() as db:
        with engine.connect() as reader:
            counted = reader.scalar(text("SELECT n FROM counter")) + 1
        work(request)
        db.execute(text("UPDATE counter SET n = :n"), {"n": counted})
        row_id = db.scalar(insert_into(Entry).values(token=request["token"], part=1, counted=counted).returning(Entry.id))
    return {"ids": [row_id], "counted": counted}


def newest(source):
    with source.connect() as db:
        return {"rows": [list(row) for row in db.execute(text(NEWEST))]}


def read(_):
    return newest(engine)


def read_and_roll_back(_):
    return newest(immediate)


serve([insert, returning, transaction, savepoints, increment, read, read_and_roll_back], threads=2)
