"""docs/reference against the build: the generated pages are current and true, and the written ones leave nothing out."""
import json
import os
import re
import subprocess

from manual import ROOT, Page, Ports, Terminal

# isort: split
from harness import BIN, host_environment, read_plain, scenes, wait_until

REFERENCE = ROOT / "docs" / "reference"


def check_config(text, **variables):
    done = subprocess.run([BIN, "check-config", "--json", "-c", text], env=host_environment(**variables), capture_output=True, text=True, check=False)
    return ({key["key"]: key for key in json.loads(done.stdout)} if done.returncode == 0 else None), done.stderr


def generated_pages_are_current(_):
    subprocess.run([ROOT / "scripts" / "gen_reference.py", "--check"], env=os.environ, check=True)


def types_and_defaults_are_true(workspace):
    """Each default, typed as the page shows it, is accepted and changes nothing; the parser refuses a value of another type."""
    rows = re.findall(r"^\| `(\w+)`<br>`(\w+)` \| (\w+) \| (?:`(.*?)`|empty) \|", (REFERENCE / "config.md").read_text(), re.M)
    defaults, _ = check_config("{}")
    assert [row[0] for row in rows] == list(defaults)
    path = f"{workspace.path}/defaults.toml"
    with open(path, "w", encoding="utf-8") as file:
        file.writelines(f"{key} = {value}\n" for key, _, _, value in rows if value)
    typed, said = check_config(path)
    changed = [key for key in defaults if typed[key]["value"] != defaults[key]["value"]]
    assert (said, changed) == ("", ["data_dir"]), "only that one is beside the file"
    refusals = {"boolean": "none of: true, false", "integer": "not a whole number", "size": "not a size"}
    for key, variable, kind, _ in rows:
        _, said = check_config("{}", **{variable: "text"})
        assert [name for name, words in refusals.items() if words in said] == ([kind] if kind in refusals else []), (key, said)
        assert "is not used; the nearest key" not in said, said
        _, said = check_config(json.dumps({key: ["text"]}))
        assert ("a list" in said) == (kind != "list"), (key, said)
        if kind == "secret":
            assert check_config(json.dumps({key: "0123456789abcdefghijklmnopqrstuv"}))[0][key]["value"] == "***", key


def help_examples_run(workspace):
    page = Page("docs/reference/cli.md")
    with Terminal(workspace.path, Ports()) as terminal:
        def example(name, after=""):
            return terminal.sh(page.take(name)[0].text.strip() + after)

        terminal.sh("PATH=$PWD/build/release/bin:$PATH; mkdir migrations; echo 'CREATE TABLE person(name);' > migrations/1_init.sql")
        assert "_hiqlite" in example("completion", "; complete -p hiqlite")
        example("generate-config")
        assert "election_timeout_ms" in example("check-config")
        example("serve", " & first=$!")
        wait_until(lambda: terminal.sh("hiqlite status -c cluster/node1.toml --json || true"), "node 1 to answer")
        example("bootstrap")
        terminal.sh("for n in 2 3; do hiqlite serve -c cluster/node$n.toml & done")
        assert "node 1: healthy" in example("status")
        example("migrate")
        assert (example("exec"), example("shell")) == ("1\n", "Ada\n")
        assert example("import").startswith("imported 1 row into the new table product")
        example("export")
        assert (terminal.folder / "person.csv").read_bytes() == b"name\r\nAda\r\n"
        assert example("run").endswith("Ada\n")
        example("leave")
        assert read_plain(terminal.folder / "data/app.db", "SELECT name FROM person") == ["Ada"]
        example("backup")
        example("config")
        example("restore")
        assert read_plain(terminal.folder / "restored.db", "SELECT * FROM person") == ["Ada"]
        example("proxy", " &")
        assert "Ada" in terminal.sh("curl -sf --retry 9 --retry-connrefused 127.0.0.1:8300/db/app.db/query -d '[\"SELECT * FROM person\"]'")
        terminal.sh("""grep ^secret_raft cluster/node1.toml > node4.toml
                       printf '%s\\n' 'node_id = 4' 'nodes = ["4 127.0.0.1:8103 127.0.0.1:8203"]' >> node4.toml""")
        example("join", " &")
        terminal.sh("hiqlite status -c node4.toml --wait healthy --timeout 60000; kill $first; wait $first")
        for name, words in {"verify": "ok", "dump": "meta slot", "rebuild": "app.db", "hash-password": "$argon2id$", "fault-points": "sync",
                            "version": "hiqlite "}.items():
            assert words in example(name), name
        terminal.sh("hiqlite run --db alone.db -- true")
        assert "@10.0.0.1:" in example("token")
        assert len(example("secret").strip()) == 64
    assert not page.left_out(), page.left_out()


def functions_and_routes_are_documented(_):
    surface = (ROOT / "tests" / "compat" / "golden" / "surface.txt").read_text()
    for page, pattern in {"sql.md": r"^(?:function|table) (\w+)", "http.md": r"^route \w+ (/[\w./]*\w)", "status.md": r"^status (\w+)$"}.items():
        names, text = set(re.findall(pattern, surface, re.M)), (REFERENCE / page).read_text()
        missing = sorted(name for name in names if not re.search(rf"{re.escape(name)}\b", text))
        assert names and not missing, (page, missing)


SCENES = scenes(functions_and_routes_are_documented, slow=(generated_pages_are_current, types_and_defaults_are_true, help_examples_run))
