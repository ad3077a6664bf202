"""docs/openapi.yaml says what the HTTP server does: schemathesis makes requests out of it, right and wrong ones, and checks every answer."""
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import Cluster, new_seed, scaled, scenes  # noqa: E402
from packages import pip_packages  # noqa: E402

DESCRIPTION = os.path.join(os.path.dirname(__file__), "..", "..", "..", "docs", "openapi.yaml")
# Left out, because the file cannot say it: which SQL is right, and that wrong parameters are forgiven where rqlite forgives them. Debian's parser
# knows no method QUERY, so the answer to it is 400 and not 405.
LEFT_OUT = "positive_data_acceptance,negative_data_rejection,unsupported_method"
# A request may say that it waits for no time at all. Then 503 is the right answer.
SETTINGS = """[checks]
not_a_server_error.expected-statuses = ["2xx", "3xx", "4xx", "503"]
"""


def answers_are_as_described(workspace, phases="examples,fuzzing", examples=scaled(3, 100, 1000)):
    program = os.path.join(pip_packages("schemathesis"), "bin", "schemathesis")
    cluster = Cluster(workspace, 1).start().wait_healthy()
    server = cluster.servers[0]
    settings = os.path.join(workspace.path, "schemathesis.toml")
    with open(settings, "w", encoding="utf-8") as file:
        file.write(SETTINGS)
    try:
        words = [program, "--config-file", settings, "run", DESCRIPTION, "--url", f"http://{server.status()['api_addr']}",
                 "--phases", phases, "--exclude-checks", LEFT_OUT,
                 "--seed", str(new_seed()), "--max-examples", str(examples),
                 "--continue-on-failure", "--suppress-health-check", "all", "--no-color"]
        done = subprocess.run(words, cwd=workspace.path, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout[-8000:] + done.stderr
        print(next(line.strip() for line in done.stdout.splitlines() if "generated," in line))
        assert server.alive() and server.execute("SELECT 1").stdout == "1\n"
        server.stop()
    finally:
        cluster.kill()


def boundary_values_too(workspace):
    answers_are_as_described(workspace, "examples,coverage,fuzzing", scaled(10, 100, 1000))


SCENES = scenes(answers_are_as_described, outside=True, soak=(boundary_values_too,))
