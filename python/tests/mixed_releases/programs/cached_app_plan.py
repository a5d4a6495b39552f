"""Prints the plan of a cached function, whose key covers another function of its app."""

from hive_orchestration import Hive

app = Hive("lab", edition=2027)


def double(number: int) -> int:
    return 2 * number


helper = app.task(double)


@app.task(cache=True)
def measure(number: int) -> int:
    return helper(number)


plan = app.plan("day")
plan.call(measure, 1)
print(plan.document())
