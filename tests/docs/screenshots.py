#!/usr/bin/python3 -B
"""Makes docs/pictures/dashboard-*.png in Chromium, on three nodes with a small shop. It takes about a minute and a half.

usage: tests/docs/screenshots.py      the build is $HQL_BUILD, else build/release
"""
import base64
import concurrent.futures
import contextlib
import json
import random
import threading
from pathlib import Path

from manual import ROOT

# isort: split
from harness import PATIENCE_MS, STEADY, Cluster, Workspace, wait_until
from harness.browser import ENTER, Browser
from harness.hosts import Python
from harness.http_client import api, ask

WIDTH = 1300
SHOP = ["CREATE TABLE product(id INTEGER PRIMARY KEY, name TEXT NOT NULL, price REAL, stock INTEGER)",
        "CREATE TABLE sale(id INTEGER PRIMARY KEY, product INTEGER REFERENCES product, pieces INTEGER, at TEXT DEFAULT CURRENT_TIMESTAMP)",
        """INSERT INTO product(name, price, stock) SELECT wood.value || ' ' || item.value, 19.5 + 30 * item.key + 5 * wood.key, 40 - 7 * wood.key
           FROM json_each('["lamp", "shelf", "chair", "bench", "desk"]') item, json_each('["Pine", "Birch", "Oak", "Walnut"]') wood"""]
REPORT = "SELECT name, count(*) AS sales, sum(pieces * price) AS revenue\nFROM sale JOIN product ON product.id = sale.product\n" \
         "GROUP BY name ORDER BY revenue DESC LIMIT 6"


def write(address, *statements):
    status, text = ask(address, f"/db/execute?transaction&timeout={PATIENCE_MS}ms", "POST", json.dumps(statements))
    assert status == 200 and '"error"' not in text, text


def sell(address, stop):
    choice = random.Random(1)
    while not stop.wait(choice.uniform(0.01, 0.08)):
        product, pieces = choice.randint(1, 20), choice.randint(1, 3)
        write(address, ["INSERT INTO sale(product, pieces) VALUES (?, ?)", product, pieces], "SELECT hql_counter_add('sales')",
              ["SELECT hql_cache_put('last_sale', ?, ?)", str(product), pieces],
              ["SELECT hql_notify('sales', json_object('product', ?, 'pieces', ?))", product, pieces])


def save(page, name, height=760):
    page.ask("POST", "/window/rect", {"width": WIDTH, "height": height})
    page.ask("POST", "/execute/async", {"args": [], "script": "requestAnimationFrame(() => requestAnimationFrame(arguments[0]))"})
    (ROOT / "docs" / "pictures" / f"dashboard-{name}.png").write_bytes(base64.b64decode(page.ask("GET", "/screenshot")))


def show_shop(page, address, folder):
    def view(path):
        page.open(f"http://{address}/dashboard/#/{path}")

    view("live")
    wait_until(lambda: len(json.loads(ask(address, "/history")[1])["points"]) >= 60, "a minute of history")
    page.wait(".shared td", "sales")
    save(page, "live", 900)
    view("topic/sales")
    page.wait(".topic tr:nth-child(14) td.payload")
    save(page, "topic", 600)
    view("sql")
    page.fill("#sql", REPORT)
    page.click(".editor .main")
    page.wait(".result td")
    save(page, "sql")
    view("data/shop.db/product")
    page.press("td[data-column='2']", ENTER)
    page.fill("dialog textarea", "17.9")
    page.wait("dialog pre", "17.9")
    save(page, "data")
    page.cancel_dialog()
    rows = Path(folder, "product.csv")
    rows.write_bytes("name;price;stock\nCafé table;149,90;12\nCorner sofa;1.249,00;3\nCoat rack;34,50;25\n".encode("cp1252"))
    page.click(".tools .import")
    page.press("#file", str(rows))
    page.wait("dialog .sample")
    save(page, "import", 900)
    page.cancel_dialog()
    view("")
    page.wait(".verdict.good")
    page.wait(".facts", "transactions/s")
    save(page, "cluster", 900)


def show_blocked_writer(page, server, folder):
    with contextlib.ExitStack() as stack:
        program = Python(folder)
        stack.callback(program.kill)
        program.ask("SELECT hql_start(?)", server.config)
        program.open("shop", "file:shop.db?vfs=hiqlite")
        program.ask(f"PRAGMA busy_timeout = {PATIENCE_MS}", on="shop")
        page.click("a[href='#/activity']")
        for end in "COMMIT", "ROLLBACK":  # the first round fills the slow log
            program.ask("BEGIN", on="shop")
            program.ask("UPDATE product SET stock = stock + 10 WHERE id = 7", on="shop")
            page.wait(".activity [data-state=writing].blocker")
            page.wait(".activity [data-state=waiting]")
            if end == "ROLLBACK":
                page.wait(".slow_log tbody tr")
                save(page, "activity", 600)
            program.ask(end, on="shop")
            page.wait_gone(".activity .blocker")


def main():
    workspace, stop = Workspace("screenshots"), threading.Event()
    with contextlib.ExitStack() as stack:
        stack.callback(workspace.clean, False)
        stack.callback(workspace.end_servers)
        cluster = Cluster(workspace, 3, f'{STEADY}filename_db = "shop.db"\nbackup_continuous = true\n').start().wait_healthy()
        (own, other), leader = cluster.followers(), cluster.leader()
        write(api(leader), *SHOP)
        sales = stack.enter_context(concurrent.futures.ThreadPoolExecutor()).submit(sell, api(leader), stop)
        stack.callback(stop.set)
        page = stack.enter_context(Browser("--hide-scrollbars"))
        show_shop(page, api(own), workspace.path)
        show_blocked_writer(page, other, workspace.path)
        stop.set()
        sales.result()


if __name__ == "__main__":
    main()
