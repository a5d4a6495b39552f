"""Shows that the surface check fails when something is removed, and only then."""

import os
import pathlib

import main
import pytest
import sources

PROGRAMS = pathlib.Path(os.environ.get("HIVE_BIN", main.ROOT / "build-quick/bin"))


def test_the_check_names_each_item_that_the_build_lacks(tmp_path, capsys):
    gone = [
        "flag hivectl task create --gone",
        "metric hive_gone_total",
        "proto Task 999 string gone",
        "python create_task(gone=)",
        "route /gone get 200 Task",
        "schema Task.gone string",
        "setting client.gone = 1",
        "setting node.gone = 1",
        "typescript Client.gone",
    ]
    kept = ["flag hivectl task create --key", "setting tls.idle_ms = 10000", "setting client.inflight_max = 5"]
    kept += ["typescript task", "typescript Context.step", "typescript testing.Server.start"]
    kept += ["typescript outbox.Relay", "python outbox.Relay", "python django.outbox.submit"]
    (tmp_path / "9.0.0").mkdir()
    (tmp_path / "9.0.0/surface.txt").write_text("\n".join(gone + kept))
    (tmp_path / "9.0.0/plan.yaml").write_text("steps: [{name: a, run: x, gone: 1}]")
    assert main.check(PROGRAMS, main.ROOT, tmp_path) == 1
    *reported, plan, _ = capsys.readouterr().out.replace("removed or changed since 9.0.0: ", "").splitlines()
    assert reported == gone
    assert "steps[0].gone" in plan


@pytest.mark.parametrize(
    ("changed", "is_break"),
    [
        (lambda _a, _b=1, _c=2, *, _d=3: None, False),
        (lambda _a=0, _b=1: None, False),
        (lambda _a: None, True),
        (lambda _a, _b: None, True),
        (lambda _a, _c=2, _b=1: None, True),
        (lambda _a, *, _b=1: None, True),
        (lambda _a, _b=1, /: None, True),
        (lambda _a, _b=1, *, _c: None, True),
    ],
)
def test_a_python_signature_breaks_only_when_a_former_call_fails(changed, is_break):
    recorded = set(sources.signature("f", lambda _a, _b=1: None))
    assert bool(main.find_missing(recorded, set(sources.signature("f", changed)))) == is_break
