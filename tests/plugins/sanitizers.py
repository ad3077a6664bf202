"""Fails a test if a sanitizer has reported anything in any of its processes.

An exit code would not do: a killed server has none, and a scene expects some commands to fail. So each process writes its reports to a file.
"""
import ctypes
import os
import tempfile
from pathlib import Path

import pytest

ADDR_NO_RANDOMIZE = 0x40000
HAS_REPORTED = "a sanitizer has reported"


@pytest.fixture(autouse=bool(os.environ.get("HQL_SANITIZE")))
def no_sanitizer_report():
    # The thread sanitizer of g++ 12 cannot map its shadow under the address randomisation of some newer kernels.
    if os.environ["HQL_SANITIZE"] == "thread":
        ctypes.CDLL(None).personality(ADDR_NO_RANDOMIZE)
    with tempfile.TemporaryDirectory(prefix="hql-reports-") as folder:
        os.chmod(folder, 0o1777)  # some processes change their user
        for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"):
            os.environ[name] = f"{os.environ.get(name, '')} log_path='{folder}/report'"
        yield
        reports = [path.read_text(errors="replace") for path in sorted(Path(folder).iterdir())]
    if reports:
        pytest.fail("\n".join([f"{HAS_REPORTED} in {len(reports)} process(es)", *reports]), pytrace=False)
