"""The probes notice a main loop that stalls, and no brief fault (docs/operations/monitoring.md, "A stalled node")."""
import concurrent.futures
import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from harness import free_ports, host_environment, scenes, wait_until
from harness.hosts import Python
from harness.http_client import ask, single

HIT = 40  # of a fault point; the start passes it less often


def write_past_the_fault(address):
    return all("error" not in ask(address, "/db/execute", "POST", json.dumps([f"CREATE TABLE t{n}(a)"]))[1] for n in range(HIT))


def stalled_loop_fails_the_probes(workspace):
    port = free_ports(1)
    server, address = single(workspace, f'node_id = 1\nnodes = ["1 127.0.0.1:{port} 127.0.0.1:{port + 100}"]\nsecret_raft = "a secret of this test"\n'
                                        "health_check_delay_secs = 3600\n")
    server.start(HQL_FAULT=f"driver.take:delay_ms=3600000:{HIT}").run("status", "--wait", "healthy")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(write_past_the_fault, address)
        try:
            wait_until(lambda: "main loop has not run" in server.tail(), "the warning")
            for path in ("/health", "/ready", "/readyz", "/readyz?noleader"):
                code, text = ask(address, path)
                assert code == 503 and "main loop has not run" in text, (path, code, text)
            assert json.loads(ask(address, "/status")[1])["state"] == "stalled"
            assert "\nhiqlite_healthy 0\n" in ask(address, "/metrics")[1]
            assert ask(address, "/ping")[0] == 200
            assert "main loop is stalled" in server.run("status", "--timeout", "0", check=False).stderr
        finally:
            server.kill()


def embedded_node_names_its_disk_and_recovers(workspace):
    server, address = single(workspace)
    program = Python(workspace.path, errors=server.log_path, env=host_environment(HQL_FAULT=f"wal.sync:delay_ms=16000:{HIT}"))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            program.ask("SELECT hql_start(?)", server.config)
            writes = pool.submit(write_past_the_fault, address)
            wait_until(lambda: "main loop has not run" in server.tail(), "the warning")
            status = json.loads(program.ask("SELECT hql_status()")[0][0])
            assert status["state"] == "stalled" and "check the disk" in status["state_reason"], status
            assert writes.result()
            wait_until(lambda: "main loop runs again" in server.tail() and ask(address, "/ready")[0] == 200, "the recovery")
        finally:
            program.kill()


def brief_disk_stall_fails_no_probe(workspace):
    server, address = single(workspace)
    server.start(HQL_FAULT=f"wal.sync:delay_ms=5000:{HIT}").run("status", "--wait", "healthy")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writes = pool.submit(write_past_the_fault, address)

        def probe():
            assert (answer := ask(address, "/health"))[0] == 200, answer
            return writes.done()
        wait_until(probe, "the writes")
        assert writes.result()


def paused_process_is_not_stalled(workspace):
    server, address = single(workspace)
    server.start().run("status", "--wait", "healthy")
    server.pause()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        probes = [pool.submit(ask, address, "/ready") for _ in range(8)]
        answered, _ = concurrent.futures.wait(probes, timeout=12)  # the pause outlasts the limit
        server.go_on()
        assert not answered and [probe.result()[0] for probe in probes] == [200] * 8
    server.stop()
    assert "main loop" not in server.tail()


SCENES = scenes(stalled_loop_fails_the_probes,
                slow=(embedded_node_names_its_disk_and_recovers, brief_disk_stall_fails_no_probe, paused_process_is_not_stalled))
