"""The probes of a node with `kraftig.metrics.listener`."""

from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener

from tests.harness.waiting import LIMIT_S, until


def probe(address: str, path: str) -> tuple[int, str]:
    """Returns the status and the body of the response, or 0 and the error if there is none."""
    try:
        with build_opener(ProxyHandler({})).open(f"http://{address}{path}", timeout=LIMIT_S) as response:
            return response.status, response.read().decode()
    except HTTPError as error:
        with error:
            return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def await_probe(address: str, path: str) -> None:
    try:
        until(f"{address}{path} passes", lambda: probe(address, path)[0] == 200)
    except AssertionError as error:
        raise AssertionError(f"{error}: {probe(address, path)}") from None
