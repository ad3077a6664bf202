"""Correct programs keep working (docs/compatibility.md). Each scene of this folder runs on this build, and on the releases that ran its program."""
import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), *parts) for parts in (("..",), ("..", "run"))]
from harness import BUILD, Cluster, named  # noqa: E402
from harness.previous_release import built_from_history  # noqa: E402
from launching import Machine  # noqa: E402


class Release:
    """The command and the library of one build."""

    def __init__(self, folder):
        self.command = os.path.join(os.path.abspath(folder), "bin", "hiqlite")
        self.extension = os.path.join(os.path.abspath(folder), "lib", "libhiqlite")
        self.is_current = folder == BUILD

    def cluster(self, workspace, count, overrides=""):
        """Not started yet."""
        cluster = Cluster(workspace, count, overrides)
        for server in cluster.servers:
            server.program = self.command
        return cluster

    def machine(self, workspace, name="machine", server=None):
        machine = Machine(workspace, name, server)
        machine.command = self.command
        return machine


def on_release(number, scene):
    def play(workspace):
        scene(Release(str(built_from_history(number))), workspace)
    play.__name__ = f"{scene.__name__}_on_{number.replace('.', '_')}"
    return play


def correct_programs(releases, slow=()):
    """The value of a file's SCENES. `releases` maps each scene(release, workspace) to the numbers of the earlier releases that pass it too."""
    every = {}
    for scene, numbers in releases.items():
        every[named(scene.__name__, scene, Release(BUILD))] = ["slow"] if scene in slow else []
        every.update({on_release(number, scene): ["outside"] for number in numbers})
    return every
