"""Both commands of the README in a minimal Debian, typed by a user who is not root and has sudo. Making the system needs root.
"""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "packages"))
from bare_system import BareSystem
from installing import copy_checkout, in_folders, minimal_debian

# isort: split
from harness import named, scenes

OTHER_TOOLCHAINS = "cargo chromium clang clang-14 go java nginx node npm php pip ruby"


def readme_commands(suite, folder):
    with BareSystem(minimal_debian(folder, suite, "sudo")) as system:
        copy_checkout(system.home + "/libhiqlite")
        system.run('printf "127.0.0.1 localhost\\n::1 localhost\\n127.0.1.1 $(uname -n)\\n" >/etc/hosts; useradd --home-dir /user newcomer; '
                   "chown -R newcomer: /user; chmod 755 /user; echo 'newcomer ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/newcomer")
        services = system.run("ls /etc/init.d").split()
        system.user = "newcomer"
        for command in ("scripts/demo", "scripts/check"):
            system.show(f"PATH=/usr/local/bin:/usr/bin:/bin bash -c 'time {command}'", "/user/libhiqlite")
        assert system.run(f"for program in {OTHER_TOOLCHAINS}; do command -v $program || true; done") == ""
        added = set(system.run("ls /etc/init.d").split()) - {*services, "procps"}  # procps only applies sysctl.conf at a boot
        assert not added, f"services were installed: {added}"


SCENES = scenes(soak=in_folders(named("debian12", readme_commands, "bookworm"), named("debian13", readme_commands, "trixie")))
