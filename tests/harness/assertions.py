"""Assertions with short messages, for values and outputs that can be long."""


def one_line(text, width=400):
    text = " ".join(text.split())
    return text if len(text) <= width else "..." + text[-width:]


def eq(got, want, what):
    if got != want:
        raise AssertionError(f"{what}: got {one_line(str(got))}, want {one_line(str(want))}")


def has(text, *wanted):
    for w in wanted:
        if w not in text:
            raise AssertionError(f"no {w!r} in {one_line(text)!r}")
