"""The parts of test_lock_contract.py.

    libsqlite.py    the calls of libsqlite3 that Python's module does not offer
    script.py       the steps of a script, and the generator
    players.py      the connections and threads that run steps
    reference.py    runs a script on a plain file, and records what SQLite does
    comparison.py   runs it again on another database, and finds the differences; the table of those that are allowed
    lost_quorum.py  compares writes that run behind a commit without a quorum
    host.py         the program that loads the extension, runs the seeds, and shrinks the scripts that fail
"""
