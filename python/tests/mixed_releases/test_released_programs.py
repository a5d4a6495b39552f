"""Programs that rely on a release's behavior give the same output with that release's package and with today's.

A case with only the old package shows that the expected output is right, so it belongs to the long run.
"""

import pytest
from file_rig import Rig
from run_length import long_case


@pytest.mark.parametrize(("first", "second"), [long_case("1.1.0", "1.1.0"), ("today", "today"), ("today", "1.2.0")])
def test_steps_that_log_a_client_in_keep_their_results(run_program, first, second):
    (task,) = run_program(first, "client_object.py", "begin")
    assert "['deposit', 'balance']" in run_program(second, "client_object.py", "finish", task)


@pytest.mark.parametrize("first", ["1.2.0", "today"])
def test_reordered_steps_that_modify_their_arguments_keep_their_results(run_program, first):
    (task,) = run_program(first, "reordered_calls.py", "record")
    for second in ("1.2.0", "today"):
        lines = run_program(second, "reordered_calls.py", "replay", task)
        assert {"cba gets cba", "cbad gets cba", "ca gets ca", "cxa gets cba"} <= set(lines)


@pytest.mark.parametrize("release", [long_case("1.1.0"), "today"])
def test_a_strict_task_takes_and_returns_values_that_their_class_normalizes(run_program, release):
    assert "Cart(prices=[5, 20, 30], total=55)" in run_program(release, "normalized_values.py")


@pytest.mark.parametrize("release", [long_case("1.1.0"), "today"])
def test_a_cancel_closes_the_server_of_an_earlier_step(run_program, release):
    assert "canceled listening=false" in run_program(release, "server_of_a_step.mjs", "task")


@pytest.mark.parametrize("release", [long_case("1.2.0"), "today"])
@pytest.mark.parametrize("kind", ["task", "workflow"])
def test_the_cleanup_can_still_use_that_server(run_program, release, kind):
    assert "listening=true aborted=false" in run_program(release, "server_of_a_step.mjs", kind)


@pytest.mark.parametrize("release", [long_case("1.1.0"), "today"])
def test_a_function_runs_without_the_value_of_a_sub_plan_that_it_does_not_use(run_program, release):
    assert "notified" in run_program(release, "unused_sub_plan.py")


@pytest.mark.parametrize("release", [long_case("1.2.0"), "today"])
def test_a_shield_returns_a_thenable_itself(run_program, release):
    assert "same=true rows=1,2" in run_program(release, "builder_of_a_shield.mjs")


@pytest.mark.parametrize("release", [long_case("1.2.0"), "today"])
def test_an_outbox_row_replaces_a_waiting_task(run_program, tmp_path, release):
    assert "[200]" in run_program(release, "outbox_replaces_a_task.py", str(tmp_path / "shop.db"))


def test_a_workflow_recognizes_its_child_plan_with_limit_units(run_program):
    (task,) = run_program("1.2.0", "child_plan_with_units.mjs")
    assert run_program("today", "child_plan_with_units.mjs", task) == ["published"]


@pytest.mark.parametrize("release", [long_case("1.1.0"), "today"])
def test_a_function_reads_the_last_line_of_a_truncated_output(run_program, hive_server, tmp_path, release):
    with Rig([hive_server], tmp_path) as rig:
        rig.start_worker()
        assert "no failures" in run_program(release, "last_line_of_a_log.py")


@pytest.mark.parametrize("release", [long_case("1.2.0"), "today"])
def test_harmless_unknown_options_are_ignored(run_program, release):
    assert "true true false true true" in run_program(release, "extra_options.mjs")


@pytest.mark.parametrize("release", [long_case("1.2.0"), "today"])
@pytest.mark.parametrize("program", ["silent_server.py", "silent_server.mjs"])
def test_another_server_can_take_the_place_of_a_test_node(run_program, release, program):
    assert "replaced and restarted" in run_program(release, program)


@pytest.mark.parametrize("release", [long_case("1.2.0"), "today"])
def test_calls_that_an_app_refuses_still_work_outside_one(run_program, release):
    assert run_program(release, "doubtful_calls.py") == ["['a', 'b']", "{'7': 'x'} {'7': 'x'} canceled"]


@pytest.mark.parametrize("release", [long_case("1.2.0"), "today"])
def test_a_schedule_goes_on_while_only_workers_with_every_none_run(run_program, release):
    assert "is_paused=False" in run_program(release, "schedule_by_setting.py")


@pytest.mark.parametrize("release", [long_case("1.2.0"), "today"])
@pytest.mark.parametrize("program", ["idle_helper.py", "idle_helper.mjs"])
def test_a_workflow_beside_an_idle_helper_suspends_at_once(run_program, release, program):
    assert "waits for paid" in run_program(release, program)


@pytest.mark.parametrize("release", [long_case("1.2.0"), "today"])
def test_a_program_keeps_its_own_attributes(run_program, release):
    assert "own own own" in run_program(release, "own_attributes.py")


@pytest.mark.parametrize("release", [long_case("1.1.0"), "today"])
def test_a_strict_task_takes_and_returns_values_that_stamp_themselves(run_program, release):
    assert "7 pages" in run_program(release, "stamped_values.py")


@pytest.mark.parametrize("program", ["nightly_script.py", "nightly_script.mjs"])
@pytest.mark.parametrize(("kind", "count"), [("bare", 0), ("app", 3)])
def test_a_script_without_a_terminal_gets_advice_only_with_an_app(run_program, program, kind, count):
    # Release 1.2.0 is silent only with its own node, because its packages print the advice of a newer one.
    *advice, warning = run_program("today", program, kind)
    assert len(advice) == count
    assert "pay#" in warning


def test_an_app_of_edition_2027_sends_the_same_plan_and_so_keeps_its_cache(run_program):
    (document,) = run_program("1.3.0", "cached_app_plan.py")
    assert "source_hash" in document
    assert run_program("today", "cached_app_plan.py") == [document]
