"""Each sentence of docs/guarantees.md names a test, and that test exists and runs."""
import glob
import os
import re
import unittest

from rules_test import ROOT, known_tests, read


def rows():
    lines = [line for line in read("docs/guarantees.md").splitlines() if line.startswith("| ") and not line.endswith("| test |")]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]


def known_scenes():
    """`file::scene` for each function that takes a workspace and is in a list of scenes."""
    scenes = set()
    for path in glob.glob(os.path.join(ROOT, "tests", "**", "test_*.py"), recursive=True):
        text = read(path)
        scenes.update(f"{os.path.basename(path)}::{name}" for name in re.findall(r"^def (\w+)\((?:\w+, )?workspace", text, re.MULTILINE)
                      if re.search(rf"(?<!def )\b{name}[,)\]]", text))
    return scenes


class Guarantees(unittest.TestCase):
    def test_Sentence_NamesTestsThatExist(self):
        known = known_tests() | known_scenes()
        self.assertTrue(rows())
        for sentence, *_, tests in rows():
            names = re.findall(r"`([^`]+)`", tests)
            self.assertTrue(names, f"no test holds: {sentence}")
            self.assertEqual([name for name in names if name not in known], [], sentence)
