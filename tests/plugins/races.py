"""Fails a test if the thread sanitizer has reported anything in any of its processes.

An exit code would not do: a killed server has none, and a scene expects some commands to fail. So each process writes its reports to a file.
"""
import ctypes
import os
import tempfile
from pathlib import Path

import pytest

ADDR_NO_RANDOMIZE = 0x40000


@pytest.fixture(autouse=os.environ.get("HQL_SANITIZE") == "thread")
def no_data_race():
    # The sanitizer of g++ 12 cannot map its shadow under the address randomisation of some newer kernels.
    ctypes.CDLL(None).personality(ADDR_NO_RANDOMIZE)
    with tempfile.TemporaryDirectory(prefix="hql-races-") as folder:
        os.environ["TSAN_OPTIONS"] = f"{os.environ.get('TSAN_OPTIONS', '')} log_path='{folder}/report'"
        yield
        reports = [path.read_text(errors="replace") for path in sorted(Path(folder).iterdir())]
    if reports:
        pytest.fail("\n".join([f"the thread sanitizer reported in {len(reports)} process(es)", *reports]), pytrace=False)
