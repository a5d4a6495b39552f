"""A start hook proves what a worker begins with. Steps must run under that too."""

import pytest
from hive_orchestration import Context, Hive

from python_runtime import RUNTIME, observed_runtime


@pytest.mark.parametrize("processes", [0, 1])
def test_steps_run_under_the_runtime_and_the_workflow_on_its_own_loop(hive_server, processes):
    app = Hive("runtimes", url=hive_server.url, token="", processes=processes)

    @app.workflow
    async def observe(ctx: Context) -> list[str]:
        return [await ctx.step("observe", observed_runtime), await observed_runtime()]

    with app:
        in_step, in_function = observe.with_options(client=hive_server.client).submit().result(60)
    assert in_step.startswith(RUNTIME)
    assert in_function.startswith("python-")
