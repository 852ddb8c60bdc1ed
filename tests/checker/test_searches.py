"""The smallest searches of docs/reference/searches.md. The part `models` repeats larger ones."""

from tests.checker.searches import PAGE, Search, listed, repeat, result_of, rewritten, why_not_rewritten


def test_small_searches_have_the_listed_results():
    page = PAGE.read_text()
    assert len(listed(page)) == page.count("\n| `"), "a row cannot be read"
    small = [search for search in listed(page) if 0 < search.size <= 2000]
    assert small and list(repeat(small)) == small


def test_only_the_row_of_a_search_is_written():
    command = "check kraft-tla --servers 2"
    page = f"| `{command}` | | | |\n| `{command} --symmetry` | 1 | 1 | clean |\n"
    first, second = listed(rewritten(page, result_of(command)))
    assert (first.size, first.verdict, second.size) == (55, "clean", 1)


def test_an_update_removes_no_check():
    row = Search("check quorum", "900,000", "30", "clean")
    assert why_not_rewritten(row, row._replace(states="1,000,000")) is None
    assert why_not_rewritten(Search("check quorum", "", "", ""), row._replace(states="2,000,000")) is None
    assert "no longer repeat" in why_not_rewritten(row, row._replace(states="1,000,001"))
    assert "was clean" in why_not_rewritten(row, row._replace(states="", verdict="violates Durability"))
