"""A strict task's argument and result stamp themselves in fields that their classes do not compare."""

import itertools
from dataclasses import dataclass, field

import attrs

from hive_orchestration import Worker, task

clock = itertools.count()


@attrs.define
class Receipt:
    pages: int
    loaded_at: int = attrs.field(default=0, eq=False, converter=lambda _: next(clock))


@dataclass
class Job:
    pages: int
    times: dict[str, int] = field(default_factory=dict, compare=False)

    def __post_init__(self) -> None:
        self.times = {"loaded": next(clock)}


@task(strict=True)
def count(job: Job) -> Receipt:
    return Receipt(job.pages)


with Worker(tasks=[count]):
    print(count.submit(Job(7)).result().pages, "pages")
