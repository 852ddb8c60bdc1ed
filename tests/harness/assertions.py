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


def time_limit_s(reference_s: float) -> float:
    """Returns the time limit for an operation that took Kafka `reference_s`. It detects unnecessary waits; it does not measure speed."""
    return 2 * reference_s + 15


def in_time(ours_s: float, kafka_s: float) -> None:
    assert ours_s <= time_limit_s(kafka_s), f"{ours_s:.1f} s, Kafka took {kafka_s:.1f} s"
