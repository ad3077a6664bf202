"""The command `hiqlite`, and `python -m hiqlite`: the process becomes the program that this package has in bin/."""
import os
import signal
import sys


def main() -> None:
    if not sys.platform.startswith("linux"):
        sys.exit(f"hiqlite: Linux only, and this is {sys.platform}. Run the program without hiqlite, or in a Linux container")
    program = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bin", "hiqlite")
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and the program would inherit that
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execv(program, [program, *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"hiqlite: cannot run {program}: {error.strerror}; install the package again")


if __name__ == "__main__":
    main()
