"""What a run has counted, and every violation that it has found. A run goes on after a violation."""
import collections
import contextlib
import os
import traceback

EXAMPLES_MAX = 3  # printed of each kind; violations.txt has all
EXAMPLE_LENGTH_MAX = 700


class Report:
    def __init__(self, folder):
        self.folder = folder
        self.counts = collections.Counter()
        self.violations = collections.defaultdict(list)

    def violation(self, kind, text):
        self.violations[kind].append(text)

    @contextlib.contextmanager
    def part(self, name):
        """A part that fails is a violation. The other parts still run."""
        try:
            yield
        except Exception as error:
            traceback.print_exc()
            self.violation(f"{name} failed", str(error) or repr(error))

    def require(self, minimums):
        for what, minimum in minimums.items():
            if self.counts[what] < minimum:
                self.violation("too little happened", f"{what}: {self.counts[what]} times, expected at least {minimum}")

    def conclude(self, seed):
        print("counted:", ", ".join(f"{what} {count}" for what, count in sorted(self.counts.items())), flush=True)
        if not self.violations:
            return
        with open(os.path.join(self.folder, "violations.txt"), "w", encoding="utf-8") as file:
            file.writelines(f"{kind}: {text}\n" for kind, texts in self.violations.items() for text in texts)
        lines = [f"violations with HQL_SEED={seed}; violations.txt has all of them"]
        for kind, texts in self.violations.items():
            lines += [f"{len(texts)} x {kind}", *(f"    {text[:EXAMPLE_LENGTH_MAX]}" for text in texts[:EXAMPLES_MAX])]
        raise AssertionError("\n".join(lines))
