"""Packages of registries that tests run, installed once into a folder of their own."""
import fcntl
import os
import subprocess


def npm_words(npm, *packages):
    """For install(). Tests that share a folder must come with the same words: by others it is made again, while somebody runs a program in it."""
    return [npm, "install", "--no-save", "--no-audit", "--no-fund", "--prefix", ".", *packages]


def install(folder, *commands, timeout=600, **environment):
    """Runs `commands` in `folder` unless they succeeded there before. What went wrong in one line, or ''. Tests that run side by side come here at
    once: the first one installs, and what an interrupted installation left is not taken for a whole one."""
    whole = os.path.join(folder, "installed")
    wanted = repr(commands)
    os.makedirs(folder, exist_ok=True)
    with open(os.path.join(folder, "lock"), "ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if os.path.exists(whole):
            with open(whole, encoding="utf-8") as before:
                if before.read() == wanted:
                    return ""
            os.remove(whole)
        for words in commands:
            try:
                done = subprocess.run(words, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout, check=False,
                                      env=dict(os.environ, PIP_COMPILE="0", **environment))  # most modules are never imported
            except subprocess.TimeoutExpired:
                return f"{words[0]} did not finish within {timeout} s"
            except OSError as error:
                return f"{words[0]}: {error.strerror}"
            if done.returncode != 0:
                return f"{' '.join(words)[:80]}: {' '.join((done.stderr or done.stdout).split())[-300:]}"
        with open(whole, "w", encoding="utf-8") as after:
            after.write(wanted)
        return ""
