import functools

import pytest

from tests.clients.aged.matrix import Client, Reader
from tests.clients.aged.programs import Program


@pytest.fixture(scope="module")
def reader_of(tmp_path_factory):
    """Returns the reader of a client. A program is installed at its first use."""
    programs = []

    @functools.cache
    def reader_of(client: Client) -> Reader:
        if client.read:
            return client.read
        programs.append(Program(client.name, tmp_path_factory.mktemp(client.name)))
        return programs[-1]
    yield reader_of
    for program in programs:
        program.close()
