"""The form of the comparisons: tables of cases, what is compared, and the differences that are allowed."""

import json
import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple


class Difference(NamedTuple):
    """An allowed difference. The pattern is replaced in all outputs."""

    reason: str
    pattern: str
    by: str = ""


UNPUBLISHED = Difference("Kafka's tool also lists a release that is not published yet", ", 4.5-IV0")
ASSIGNMENT_INTERVAL = Difference("kraftig assigns consumer and share groups at once by default", r"(?<!streams\.assignment\.interval\.ms=)(?<=\.assignment\.interval\.ms=)1000\b", "0")
FEATURE_COLUMNS = Difference(
    "Kafka 4.4 aligns the features with spaces; kraftig keeps the tabs of Kafka 4.2, which scripts rely on",
    r"[ \t]+(?=(SupportedM..Version|FinalizedVersionLevel|Epoch): )",
    " ",
)


@dataclass(frozen=True)
class Case:
    """A command line, or a function of a side that returns a value. The result must be the same on each side, and contain the text `has`.

    Words of a command line:
        controller TOOL ...   the tool connects to a controller instead of a broker
        unaddressed TOOL ...  the tool gets no address
        $NAME                 a value of the side, such as an address
        '{...}'               a file with this content
        *                     all files that match, separated by commas
    """

    action: str | Callable[[Any], Any]
    has: str = ""
    name: str = ""
    own_message: bool = False  # each tool must fail with the same status, and a message of its own that matches the pattern `has`
    own_stderr: bool = False  # the standard error need not be equal, if it or the standard output contains `has`
    statuses: tuple[int, int] | None = None  # those of Kafka's tool and of ours, if they may differ
    stdin: str = ""

    @property
    def label(self) -> str:
        if self.name or isinstance(self.action, str):
            return self.name or str(self.action)
        return self.action.__name__.replace("_", " ")

    @property
    def is_read(self) -> bool:
        """Whether the case changes nothing: a broker may apply a change after its response, so reads are repeated."""
        return isinstance(self.action, str) and bool(re.search(r"--(describe|list|dry-run)\b|\b(describe|list|describe-producers|get-offsets|list-endpoints)\b", self.action))


# A command line, the same with a text that the output must contain, or a function.
Row = str | tuple[str, str] | Callable[[Any], Any] | Case


def case(row: Row) -> Case:
    if isinstance(row, Case):
        return row
    return Case(*row) if isinstance(row, tuple) else Case(row)


class Table(NamedTuple):
    """Cases that run in this order. If the command `planted` runs first on one side, the comparison must find a difference."""

    name: str
    rows: Sequence[Row]
    allowed: Sequence[Difference] = ()
    planted: str = ""
    ordered: bool = False  # whether the order of lines matters


class Result(NamedTuple):
    """The result of a command: the lines of its output, and `status N`, to which allowed differences also apply."""

    out: Sequence[str]
    err: Sequence[str]
    status: Sequence[str]

    @property
    def failed(self) -> bool:
        """Some of Kafka's tools end with status 0 after an error."""
        return self.status != ["status 0"] or bool(re.search("(?i)error", str(self)))

    def __str__(self) -> str:
        return "\n".join([*self.out, *self.err, *self.status])


STACK_TRACE = r"\s+(at|\.\.\.) |Caused by: "


def unordered(value: Any) -> Any:
    """Returns JSON data with sorted lists: Kafka writes them in the order of hash tables."""
    if isinstance(value, dict):
        return {key: unordered(value[key]) for key in sorted(value)}
    return sorted(map(unordered, value), key=json.dumps) if isinstance(value, list) else value


def canonical(line: str) -> str:
    """Returns a line with its lists in a defined order."""
    if re.match(r'\{".*\}$', line):
        return json.dumps(unordered(json.loads(line)))
    if configs := re.fullmatch(r"(.* configs for .* are )(.*)", line):
        return configs[1] + ", ".join(sorted(configs[2].split(", ")))
    return line


def lines(text: str, allowed: Iterable[Difference], ordered: bool) -> list[str]:
    """Returns the lines of an output, without allowed differences and stack traces."""
    for one in allowed:
        text = re.sub(one.pattern, one.by, text, flags=re.M)
    found = text.splitlines()
    if ordered:
        return found
    found = [line.rstrip() for line in found if not re.match(STACK_TRACE, line)]
    return sorted(canonical(line) for line in found if line)


def difference(found: dict[str, Any], wanted: Case) -> str:
    """Returns how the results differ from the first one, or what it lacks; nothing if they are as they must be."""
    (reference, first), *others = found.items()
    if wanted.own_message:
        statuses = tuple(int(result.status[0].split()[1]) for result in found.values())
        failed = {name: (result.failed or statuses == wanted.statuses) and re.search(wanted.has, str(result)) for name, result in found.items()}
        failures = (f"{name} must fail with {wanted.has!r}: {shown(result)}" for name, result in found.items() if not failed[name])
        return next(failures, "") or ("" if len(set(statuses)) == 1 or statuses == wanted.statuses else f"the statuses are {statuses}")
    if wanted.statuses and [result.status for result in found.values()] == [[f"status {status}"] for status in wanted.statuses]:
        found = {name: result._replace(status=first.status) for name, result in found.items()}
        (reference, first), *others = found.items()
    if wanted.own_stderr:
        found = {name: result._replace(err=[wanted.has]) if wanted.has in str(result) else result for name, result in found.items()}
        (reference, first), *others = found.items()
    for name, result in others:
        if result == first:
            continue
        if isinstance(result, Result) and isinstance(first, Result):
            return "; ".join(f"{side}: {only(one, other)}" for side, one, other in ((reference, first, result), (name, result, first)))
        return first_difference(first, result, reference, name)
    if wanted.has not in str(first):
        return f"no {wanted.has!r} in {shown(first)}"
    # Two timeouts are equal, but prove nothing.
    if not wanted.has and re.search("TimeoutException|[Tt]imed out", str(first)):
        return f"{reference} timed out: {shown(first)}"
    return ""


def first_difference(one: Any, other: Any, name: str, other_name: str, at: str = "") -> str:
    """Returns the first place where two values differ."""
    if isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
        pairs = {str(i): pair for i, pair in enumerate(zip(one, other))}
    elif isinstance(one, dict) and isinstance(other, dict) and one.keys() == other.keys():
        pairs = {key: (one[key], other[key]) for key in one}
    elif isinstance(one, str) and isinstance(other, str):
        same = next((i for i, (a, b) in enumerate(zip(one, other)) if a != b), min(len(one), len(other)))
        start = max(same - 40, 0)
        return f"{at} {name}: {shown(repr(one[start:]), 300)}; {other_name}: {shown(repr(other[start:]), 300)}"
    else:
        return f"{at} {name}: {shown(one)}; {other_name}: {shown(other)}"
    return next(first_difference(a, b, name, other_name, f"{at}/{key}") for key, (a, b) in pairs.items() if a != b)


def only(one: Result, other: Result) -> str:
    """Returns the status and those lines that the other result lacks."""
    missing = [line for stream, others in zip(one, other) for line in stream if line not in others]
    return shown(missing or str(one).splitlines())


def shown(value: Any, width: int = 1500) -> str:
    text = " ".join(str(value).split())
    return text if len(text) <= width else f"{text[:width]}..."
