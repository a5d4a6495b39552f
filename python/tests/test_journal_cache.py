"""A worker keeps the closed entries of suspended functions, and fetches them when it has lost them."""

import json

import pytest
from durable_scene import in_all_modes, only_plain, scene  # noqa: F401
from waiting_for import SECONDS

from hive_orchestration import InvalidArgumentError, Worker
from hive_orchestration.durable.links.cache import Closed, JournalCache
from hive_orchestration.durable.links.link import NodeLink

# ruff: noqa: F811 - the fixture is imported


@pytest.fixture
def wakings(monkeypatch):
    """For each assignment with a journal: the size of its page, its cached number, and whether that was enough."""
    seen, whole = {}, NodeLink.whole

    def note(link, first):
        seen.setdefault(link, (len(json.dumps(first)), first.get("cached_number", 0), not link.must_fetch(first)))
        return whole(link, first)

    monkeypatch.setattr(NodeLink, "whole", note)
    return seen.values()


def counting(scene, count, size=1):
    """A function that changes its results, as the cached ones must not be."""

    @scene.workflow
    def function(ctx):
        lists = yield ctx.all([ctx.start(ctx.step, "list", lambda: [scene.note("ran") * size]) for _ in range(count)])
        while request := (yield ctx.request("count")):
            for one in (*lists, request.value):
                one.append(1)
            yield request.reply([sum(map(len, lists)), request.value])

    return function.submit()


def ask_thrice(scene, handle, count):
    for index in range(3):
        scene.wait_suspended(handle)
        assert handle.request("count", [], timeout=SECONDS) == [count * (index + 2), [1]]
    assert len(scene.notes()) == count


@in_all_modes
def test_a_waking_carries_only_new_entries(scene, wakings):
    handle = counting(scene, 40)
    scene.work()
    ask_thrice(scene, handle, 40)
    assert [(number, is_enough) for _, number, is_enough in wakings][-3:] == [(40, True), (42, True), (44, True)]
    assert max(size for size, _, _ in wakings) < 4096


@pytest.mark.parametrize("scene", ["async", "plain-processes"], indirect=True)
@pytest.mark.long
def test_a_worker_that_has_lost_the_entries_fetches_all_pages(scene, wakings, monkeypatch):
    monkeypatch.setattr(JournalCache, "take", lambda *_: None)
    handle = counting(scene, 8, size=100_000)
    scene.work()
    ask_thrice(scene, handle, 8)
    assert [(number, is_enough) for _, number, is_enough in wakings][-3:] == [(8, False), (10, False), (12, False)]


@only_plain
@pytest.mark.parametrize("size", [0, 1000])
def test_a_journal_that_does_not_fit_is_not_cached(scene, wakings, size):
    handle = counting(scene, 10)
    scene.work(journal_cache_bytes=size)
    ask_thrice(scene, handle, 10)
    assert {number for _, number, _ in wakings} == {0}


def test_the_cache_drops_the_oldest_journals():
    cache, closed = JournalCache(250), Closed(0, 1, 1, (), 100)
    for task_id in "abac":
        cache.put(task_id, closed)
    assert [cache.take(task_id) for task_id in "abca"] == [closed, None, closed, None]


def test_the_size_must_not_be_negative():
    with pytest.raises(InvalidArgumentError, match="journal_cache_bytes"):
        Worker(journal_cache_bytes=-1)
