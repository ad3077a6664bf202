"""Runs a test script, and fails if the thread sanitizer has reported anything in any of its processes.

usage: races.py SCRIPT [ARGUMENT ...]

An exit code would not do: a killed server has none, and a scene expects some commands to fail. So each process writes its reports to a file.
"""
import os
import subprocess
import sys
import tempfile
from pathlib import Path


def main(words):
    if os.environ.get("HQL_SANITIZE") != "thread":
        sys.exit("races.py needs the preset tsan: scripts/run_tests.py tsan -R threads_")
    with tempfile.TemporaryDirectory(prefix="hql-races-") as folder:
        options = f"{os.environ.get('TSAN_OPTIONS', '')} log_path='{folder}/report'"
        status = subprocess.run([sys.executable, "-B", *words], env=dict(os.environ, TSAN_OPTIONS=options), check=False).returncode
        reports = [path.read_text(errors="replace") for path in sorted(Path(folder).iterdir())]
    if reports:
        print(*reports, f"FAILED  the thread sanitizer reported in {len(reports)} process(es)", sep="\n")
    return 1 if reports else status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
