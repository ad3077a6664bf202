"""Separates the code of a C++ file from its comments and literals. Callers: scripts/together.py and tests/tidy.py."""
import functools
import re

# Raw strings, comments, strings, characters: in this order of preference at each place. A digit separator (1'000) is no character.
# Each alternative begins with a literal, so that the search skips quickly over other text.
NOT_CODE = re.compile(r'R"(?P<d>[^()\\\s]{0,16})\(.*?\)(?P=d)"|//[^\n]*|/\*.*?\*/|"[^"\\\n]*(?:\\.[^"\\\n]*)*"'
                      r"|'(?<![0-9a-fA-F]')(?:\\.|[^'\\\n])+'", re.DOTALL)


def blank(match: re.Match[str]) -> str:
    return "\n".join([" " * len(line) for line in match[0].split("\n")])


@functools.cache
def code_only(text: str) -> str:
    """The text with spaces in place of comments and literals. Lines and columns stay the same."""
    return NOT_CODE.sub(blank, text)
