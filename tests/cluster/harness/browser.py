"""A real Chromium without a window, driven by the WebDriver protocol (https://www.w3.org/TR/webdriver2/)."""
import http.client
import json
import os
import re
import shutil
import subprocess

from harness import PATIENCE, free_ports, wait_until
from skips import outside_judge, skip


# The engine without the browser's own user interface, which takes seconds to start. Debian's script in /usr/bin would leave it running.
HEADLESS_SHELL = shutil.which("chrome-headless-shell") or "/usr/lib/chromium/chromium-headless-shell"
ENTER = "\ue007"


class Browser:
    def __init__(self, *flags):
        outside_judge("a browser")
        for name in (HEADLESS_SHELL, "chromedriver"):
            if shutil.which(name) is None:
                skip(f"{name} is not installed (Debian: chromium-headless-shell chromium-driver)", "chromium")
        # With port 0 it takes one that is free for IPv6, and ends if somebody has the same one for IPv4.
        self.driver = subprocess.Popen(["chromedriver", f"--port={free_ports(1)}"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        for line in self.driver.stdout:
            if match := re.search(r"started successfully on port (\d+)", line):
                break
        else:
            raise AssertionError("chromedriver has ended")
        self.port = int(match[1])
        arguments = ["--headless", "--disable-gpu", "--disable-dev-shm-usage", "--window-size=1280,900", *flags]
        if os.geteuid() == 0:
            arguments.append("--no-sandbox")
        wanted = {"goog:loggingPrefs": {"browser": "ALL"}, "goog:chromeOptions": {"args": arguments, "binary": HEADLESS_SHELL},
                  "acceptInsecureCerts": True}  # the tests' nodes have certificates of no public CA
        self.session = ""
        self.session = "/session/" + self.ask("POST", "/session", {"capabilities": {"alwaysMatch": wanted}})["sessionId"]

    def __enter__(self):
        return self

    def __exit__(self, *error):
        try:
            complaints = self.complaints()
            if error[0] is not None:
                print("the page says:\n" + self.text("body"), *complaints, sep="\n")
            self.ask("DELETE", "")
            assert error[0] is not None or not complaints, complaints
        finally:
            self.driver.terminate()
            self.driver.wait()

    def ask(self, method, path, body=None):
        client = http.client.HTTPConnection("127.0.0.1", self.port, timeout=4 * PATIENCE)
        client.request(method, self.session + path, None if body is None else json.dumps(body))
        value = json.loads(client.getresponse().read())["value"]
        client.close()
        if isinstance(value, dict) and "error" in value:
            raise AssertionError(f"{path}: {value['error']}: {value['message'].splitlines()[0]}")
        return value

    def open(self, address):
        self.ask("POST", "/url", {"url": address})

    def run(self, script, *arguments):
        return self.ask("POST", "/execute/sync", {"script": script, "args": arguments})

    def text(self, selector):
        """What can be read of the first such element; "" when there is none."""
        return self.run("return document.querySelector(arguments[0])?.innerText || ''", selector)

    def wait(self, selector, text=""):
        """Waits until such an element is there and says `text`."""
        found = ("return [...document.querySelectorAll(arguments[0])]"
                 ".some((each) => each.checkVisibility() && each.textContent.includes(arguments[1]))")
        wait_until(lambda: self.run(found, selector, text), f'"{text}" in {selector}')

    def wait_gone(self, selector):
        wait_until(lambda: not self.run("return document.querySelector(arguments[0])?.checkVisibility()", selector), f"the end of {selector}")

    def cancel_dialog(self):
        """The dialog is hidden at once, and removed by a later event. Until then selectors find it, and no cell opens its editor."""
        self.click("dialog [type=button]")
        wait_until(lambda: not self.texts("dialog"), "the removal of the dialog")

    def element(self, selector):
        self.wait(selector)
        return "/element/" + next(iter(self.ask("POST", "/element", {"using": "css selector", "value": selector}).values()))

    def click(self, selector):
        self.ask("POST", self.element(selector) + "/click", {})

    def press(self, selector, keys):
        self.ask("POST", self.element(selector) + "/value", {"text": keys})

    def type(self, selector, text):
        """Replaces what a field says, by its keys."""
        field = self.element(selector)
        self.ask("POST", field + "/clear", {})
        self.ask("POST", field + "/value", {"text": text})

    def fill(self, selector, value):
        """Replaces the value of a field or a list at once, as pasting or choosing does. It takes what no key types."""
        script = """const field = document.querySelector(arguments[0]);
            if (!field?.checkVisibility() || field.matches(':disabled')) return false;
            field.value = arguments[1];
            for (const kind of ['input', 'change']) field.dispatchEvent(new Event(kind, {bubbles: true}));
            return true"""
        wait_until(lambda: self.run(script, selector, value), f"the field {selector}")

    def log_out(self):
        """Returns after the reload, which would empty a login form that has appeared before it."""
        self.run("document.body.id = 'before-logout'")
        self.click("header button:not([hidden])")
        self.wait("body:not(#before-logout) .login")

    def texts(self, selector):
        """The exact text of each such element."""
        return self.run("return [...document.querySelectorAll(arguments[0])].map((each) => each.textContent)", selector)

    def save_downloads_in(self, folder):
        self.ask("POST", "/chromium/send_command", {"cmd": "Page.setDownloadBehavior", "params": {"behavior": "allow", "downloadPath": folder}})

    def complaints(self):
        """Errors of scripts, and what the page was not allowed to do. Requests that failed are none."""
        lines = [entry["message"] for entry in self.ask("POST", "/se/log", {"type": "browser"})]
        return [line for line in lines if "Failed to load resource" not in line]
