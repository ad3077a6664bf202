"""Checks the counter in the table `tally`: it loses and doubles nothing.

A trigger stores the word and the new value of each increment. It also puts the word into `inserts`, where Porcupine checks that an
acknowledged increment is there once, and a failed one is not.
"""


def wrong_increments(state):
    """Yields a text for each. state["increments"] is {word: value}, in the order of the commits."""
    last = 0
    for word, value in state["increments"].items():
        if value != last + 1:
            yield f"the increment {word} stored {value} after {last}"
        last = value
    if state["tally"] != last:
        yield f"the counter is {state['tally']}, but the last increment stored {last}"
