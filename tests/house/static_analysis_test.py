"""static_analysis.py finds what it is for. The clang build compiles nothing of the product but what the fuzzers need, so clang-tidy is what finds
a broken annotation and a missing include."""
import json
import os
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import static_analysis  # noqa: E402

pytestmark = pytest.mark.analysis

SIZE = "/x/a.cc:7:6: error: function '{}' exceeds recommended size/complexity thresholds [readability-function-size,-warnings-as-errors]\n"


class StaticAnalysis(unittest.TestCase):
    def tidy(self, *lines, included=None):
        """What clang-tidy says about a file that is compiled as the product is. `included`: {path: text} of its parts, as in a unity build."""
        folder = tempfile.mkdtemp(prefix="hql-analysis-")
        self.addCleanup(shutil.rmtree, folder)
        for name, text in (included or {}).items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text + "\n", encoding="utf-8")
            lines += (f'#include "{name}"',)
        command = dict(static_analysis.compile_commands()[static_analysis.units(["base"])[0]])
        file = os.path.join(folder, "a.cc")
        command["command"] = command["command"].replace(command["file"], file)
        command["file"] = file
        with open(file, "w", encoding="utf-8") as out:
            out.write("\n".join(lines) + "\n")
        with open(os.path.join(folder, "compile_commands.json"), "w", encoding="utf-8") as out:
            json.dump([command], out)
        shutil.copy(os.path.join(static_analysis.ROOT, ".clang-tidy"), folder)
        return static_analysis.tidy(file, folder, folder)[1:]

    def test_GoodFile_Passes(self):
        self.assertEqual(self.tidy("int main() { return 0; }"), (True, ""))

    def test_ReadWithoutItsMutex_IsReported(self):
        good, text = self.tidy('#include "base/mutex.h"', "struct Counter {", "  base::Mutex mutex;", "  int value GUARDED_BY(mutex) = 0;",
                               "  int get() { return value; }", "};")
        self.assertFalse(good)
        self.assertIn("reading variable 'value' requires holding mutex", text)

    def test_MissingInclude_IsReported(self):
        good, text = self.tidy("std::vector<int> numbers;")
        self.assertFalse(good)
        self.assertIn("clang-diagnostic-error", text)

    def test_NewFile_InEachFolderOfTheProduct_IsReported(self):
        built = re.search(r"^set\(folders (.*)\)$", Path(static_analysis.ROOT, "CMakeLists.txt").read_text(), re.MULTILINE)[1].split()
        self.assertCountEqual(static_analysis.PRODUCT, built)
        folders = {os.path.dirname(name) for name in static_analysis.files((".h", ".cc")) if name.split("/")[0] in built}
        names = [f"{folder}/planted{suffix}" for folder in sorted(folders) for suffix in (".h", ".cc")]
        good, text = self.tidy(included={name: f"void WrongCase{number}();" for number, name in enumerate(names)})
        self.assertFalse(good)
        self.assertEqual([name for name in names if f"/{name}:1:6: error: invalid case style" not in text], [])

    def test_ExemptFile_OnlyCompilerErrorsAreReported(self):
        old = min(static_analysis.exempt_files())
        self.assertTrue(self.tidy(included={old: "void WrongCase();\nvoid WrongToo();"})[0])
        self.assertFalse(self.tidy(included={old: "void WrongCase();", "kv/planted.h": "void WrongToo();"})[0])
        self.assertFalse(self.tidy(included={old: "std::vector<int> numbers;"})[0])

    def test_ExemptFiles_Exist(self):
        self.assertEqual([name for name in static_analysis.exempt_files() if not Path(static_analysis.ROOT, name).exists()], [])

    def test_Fingerprint_AHeaderChanges_IsAnother(self):
        folder = tempfile.mkdtemp(prefix="hql-analysis-")
        self.addCleanup(shutil.rmtree, folder)
        file = os.path.join(folder, "a.cc")
        commands = static_analysis.compile_commands()
        commands[file] = {"directory": folder, "command": f"clang++-14 -o a.o -c {file}"}
        self.addCleanup(commands.pop, file)
        with open(file, "w", encoding="utf-8") as out:
            out.write('#include "a.h"\n')
        seen = []
        for text in ("int a;  // NOLINT", "int a;", "int a;  // NOLINT"):
            with open(os.path.join(folder, "a.h"), "w", encoding="utf-8") as out:
                out.write(text)
            seen.append(static_analysis.fingerprint(file))
        self.assertNotEqual(seen[0], seen[1])
        self.assertEqual(seen[0], seen[2])

    def test_LongFunction_IsReportedUnlessItIsNamed(self):
        self.assertEqual(static_analysis.without_long_functions(SIZE.format("open_data_dir")), "")
        both = SIZE.format("open_data_dir") + SIZE.format("other")
        self.assertEqual(static_analysis.without_long_functions(both), SIZE.format("other"))
