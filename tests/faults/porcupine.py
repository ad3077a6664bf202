"""Builds and runs checker/, the Go program that gives histories to Porcupine."""
import json
import os
import shutil
import subprocess

from harness import skips

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "checker")


class Porcupine:
    def __init__(self, folder):
        self.folder, self.program = folder, os.path.join(folder, "checker")
        skips.outside_judge("Porcupine")
        if shutil.which("go") is None:
            skips.skip("go is not installed, so Porcupine cannot be built; scripts/setup installs it", "go")
        fetched = subprocess.run(["go", "mod", "download"], cwd=SOURCE, capture_output=True, text=True, check=False)
        if fetched.returncode != 0:
            skips.skip(f"go could not download Porcupine: {fetched.stderr.strip()}", "go")
        subprocess.run(["go", "build", "-buildvcs=false", "-o", self.program], cwd=SOURCE, env=dict(os.environ, CGO_ENABLED="0"), check=True)

    def judge(self, name, histories, *, explain):
        """A (result, detail) for each (model, key, operations) of `histories`. The input stays in the file `name`."""
        with open(os.path.join(self.folder, name), "w+", encoding="utf-8") as file:
            for model, key, ops in histories:
                print(json.dumps({"model": model, "key": key, "ops": [op.for_checker() for op in ops]}), file=file)
            file.seek(0)
            done = subprocess.run([self.program, self.folder if explain else ""], stdin=file, stdout=subprocess.PIPE, text=True, check=True)
        return [(verdict["result"], verdict["detail"]) for verdict in map(json.loads, done.stdout.splitlines())]

    def check(self, by_key, report):
        """Returns the legal histories."""
        histories = [(model, key, ops) for (model, key), ops in by_key.items()]
        legal = []
        for each, (result, detail) in zip(histories, self.judge("by-key.jsonl", histories, explain=True), strict=True):
            model, key, ops = each
            if result == "Ok":
                legal.append(each)
                report.counts["linearizable operations"] += len(ops)
            else:
                what = f"{model} under a lock" if key.startswith("locked-") else model
                report.violation(f"not linearizable: {what}" if result == "Illegal" else "the checker timed out", f"{model} {key}: {detail}")
        return legal
