"""The text of the manual: links lead somewhere, pages and messages use standard terms, and the chart shows the stated figures."""
import re
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGES = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("packages/*/README.md")]
PRODUCT = ("base", "raft", "wal", "pages", "cache", "kv", "net", "vfs", "node", "exec", "client", "server", "ext", "cli")

# What not to write, and the standard term.
TERMS = {
    r"(?:begins?|began|begun) anew": "restart, reset",
    r"strangers?": "unauthenticated connection",
    r"mend(?:s|ed|ing)?": "repair",
    r"(?:sets?|setting) (?:\w+ ){0,3}aside": "quarantine",
    r"hand(?:s|ed|ing)? (?:leadership )?over": "transfer leadership",
    r"takeovers?": "forced reconfiguration",
    r"store (?:without a|that needs no) leader": "eventually consistent key-value store",
    r"streams? of changes": "change data capture",
    r"process(?:es)? without a node": "remote client",
    r"st(?:ands?|ood) still": "stall",
    r"how fresh": "read consistency",
    r"cut network": "network partition",
    r"planted bugs?": "mutant",
    r"lanes?": "thread",
    r"seams?": "interface",
}


def prose(text):
    return re.sub(r"```.*?```|`[^`\n]*`", "", text, flags=re.S)


def own_terms(text):
    text = " ".join(text.split())
    return [f"{word}: write {term}" for pattern, term in TERMS.items() for word in re.findall(rf"(?<![\w/.-]){pattern}(?![\w/-])", text, re.I)]


def anchors(page):
    titles = re.findall(r"^#+ (.*)$", re.sub(r"```.*?```", "", page.read_text(), flags=re.S), re.M)
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}


def broken_links(page, text):
    for link in re.findall(r"\]\((?!https?:)([^()]+)\)", prose(text)):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            yield link


def messages(source):
    """The string literals with a space, joined where they follow each other."""
    tokens = re.findall(r"""//[^\n]*|'(?:\\.|[^'\\\n])'|((?:"(?:\\.|[^"\\\n])*"\s*)+)""", source)
    return " | ".join(re.sub(r'"\s*"', "", token) for token in tokens if " " in token.strip())


class Manual(unittest.TestCase):
    def test_Links_LeadSomewhere(self):
        self.assertEqual([(page.name, link) for page in PAGES for link in broken_links(page, page.read_text())], [])
        self.assertEqual(list(broken_links(ROOT / "README.md", "[a](gone) [b](#gone) [c](#limits)")), ["gone", "#gone"])

    def test_Readme_ListsEveryPage(self):
        text = (ROOT / "README.md").read_text()
        self.assertEqual([page for page in ROOT.glob("docs/**/*.md") if f"({page.relative_to(ROOT)})" not in text], [])

    def test_Pages_UseStandardTerms(self):
        self.assertEqual([(page.name, found) for page in PAGES for found in own_terms(prose(page.read_text()))], [])

    def test_Messages_UseStandardTerms(self):
        sources = [path for folder in PRODUCT for path in (ROOT / folder).rglob("*") if path.suffix in (".cc", ".h", ".c")]
        self.assertEqual([(path.name, found) for path in sources for found in own_terms(messages(path.read_text()))], [])
        self.assertEqual(own_terms(messages('f("it begins "\n "anew"); // strangers')), ["begins anew: write restart, reset"])

    def test_Chart_ShowsTheStatedFigures(self):
        figures = (ROOT / "docs" / "benchmarks.md").read_bytes()
        for picture, script, *options in ("cluster.svg", "plot.py"), ("latency.svg", "overview.py", "--draw"):
            drawn = subprocess.run([ROOT / "bench" / script, *options], input=figures, capture_output=True, check=True)
            self.assertEqual(drawn.stdout, (ROOT / "docs" / "pictures" / picture).read_bytes())

    def test_Layers_ShowTheFolders(self):
        drawn = subprocess.run([ROOT / "tests/docs/draw_layers.py"], capture_output=True, check=True).stdout
        self.assertTrue(drawn == (ROOT / "docs/pictures/layers.svg").read_bytes(), "run tests/docs/draw_layers.py > docs/pictures/layers.svg")
