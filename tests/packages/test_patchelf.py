"""Our binaries work after patchelf, which moves their ELF notes. Copies of the core still find each other (ext/loader/single_copy.cc)."""
import glob
import itertools
import os
import re
import shutil

from installing import BUILD, attempt, in_folders, need, replicated_run, run

# isort: split
from harness import BIN, scenes
from harness.previous_release import previous_build


def patched(build, folder, *words):
    """A copy of the build in `folder`, with patchelf's `words` applied to each file. Returns the folder."""
    for file in [build + "/bin/hiqlite", *glob.glob(build + "/lib/libhiqlite*.so")]:
        copy = os.path.join(folder, os.path.relpath(file, build))
        os.makedirs(os.path.dirname(copy), exist_ok=True)
        shutil.copy(file, copy)
        if words[0] != "--set-interpreter" or not file.endswith(".so"):
            run([need("patchelf"), *words, copy], folder)
    return folder


def place_of_note(build):
    return re.search(r"\.note\.hiqlite +NOTE +(\w+)", run(["readelf", "-SW", "lib/libhiqlite-core.so"], build))[1]


def moved(build, folder):
    patched(build, folder, "--set-rpath", "$ORIGIN/../lib")
    assert place_of_note(folder) != place_of_note(build), "this patchelf leaves notes in their place, so the test shows nothing"
    return folder


def check_second_is_refused(first, second, folder):
    script = f".load {first}/lib/libhiqlite\n.load {second}/lib/libhiqlite\nSELECT 'goes on', hql_version() NOTNULL;\n"
    done = attempt(["sh", "-c", 'printf %s "$0" | sqlite3', script], folder)
    assert done.stdout == "goes on|1\n" and done.stderr.count("HQL_REFUSED") == 1, done
    assert f"another copy of the extension is already loaded in this process: {os.path.realpath(first)}/lib/" in done.stderr, done


def every_binary(folder):
    loader = run([need("patchelf"), "--print-interpreter", BIN], folder).strip()
    os.symlink(loader, other_loader := folder + "/a-loader-with-a-longer-path.so")
    for option, value in ("--set-rpath", "$ORIGIN/../lib"), ("--set-interpreter", other_loader), ("--add-needed", "librt.so.1"):
        copy = patched(BUILD, f"{folder}/{option[2:]}", option, value)
        assert run(["sh", "-ec", replicated_run(copy + "/bin/hiqlite", "sqlite3")], copy) == "1\n3\n", option


def second_copy(folder):
    for first, second in itertools.permutations((BUILD, moved(BUILD, folder + "/a"), moved(BUILD, folder + "/b")), 2):
        check_second_is_refused(first, second, folder)


def loaded_copy_without_a_claim(folder):
    """A core that is only mapped, as after a failed load, keeps no other copy out."""
    for idle in BUILD, moved(BUILD, folder + "/idle"):
        words = ["sqlite3", ":memory:", f".load {moved(BUILD, folder + '/used')}/lib/libhiqlite", "SELECT hql_version() NOTNULL"]
        assert run(words, folder, LD_PRELOAD=idle + "/lib/libhiqlite-core.so") == "1\n"


def previous_release(folder):
    for ours in BUILD, moved(BUILD, folder + "/ours"):
        check_second_is_refused(previous_build(), ours, folder)
        check_second_is_refused(ours, previous_build(), folder)


SCENES = scenes(outside=in_folders(every_binary, second_copy, loaded_copy_without_a_claim, previous_release))
