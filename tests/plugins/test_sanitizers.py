"""sanitizers.py fails a scene if one of its processes has a memory fault, although the scene ignores how that process ends."""
import re
import subprocess

import pytest
from inner_run import run_pytest

PROGRAM = """
#include <stdlib.h>
int main(int count, char** words) {
  volatile char* bytes = malloc(2);
  volatile int largest = 0x7fffffff;
  bytes[words[1][0] == 'm' ? 2 : 1] = largest + (words[1][0] == 'u');
}
"""
SCENES_OF_PROGRAM = """
import subprocess
from harness import host_environment, named, scenes
def play(word, workspace):
    subprocess.run([{program!r}, word], env=host_environment())
SCENES = scenes(*(named(word, play, word) for word in ("good", "memory", "undefined")))
"""


@pytest.mark.memory
def test_report_of_any_process_fails_the_scene(workspace):
    program = f"{workspace.path}/program"
    subprocess.run(["clang-14", "-fsanitize=address,undefined", "-shared-libsan", "-xc", "-", "-o", program], input=PROGRAM, text=True, check=True)
    status, text = run_pytest(workspace, SCENES_OF_PROGRAM.format(program=program))
    assert status == 1 and re.findall(r"::(\w+) ERROR", text) == ["memory", "undefined"] and "3 passed" in text, text
    assert "heap-buffer-overflow" in text and "signed integer overflow" in text, text
