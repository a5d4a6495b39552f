"""What hivectl leaves out of an uploaded folder."""

import os
import subprocess

from file_rig import Rig

STEPS = "steps: [{name: list, cache: true, files: [{local: src}], run: 'cd src; find . ! -type d >> $RUNS'}]\n"
RULES = """\
# comment
*.log
!keep.log
/top
build/
!build/back
doc/*.txt
**/deep/x
a/**/z
all/**
!all/back
\\#hash
\\!bang
space\\\x20
trailing\x20\x20
[0-9]?.dat
[!a-y].c
"""
PATHS = """\
# comment|x.log|.hidden.log|keep.log|sub/y.log|sub/keep.log|sub/own|own|sub/in/own|top|sub/top|build/o|build/back
doc/a.txt|doc/in/a.txt|sub/doc/a.txt|deep/x|sub/deep/x|sub/deep/y|a/z|a/b/c/z|a/b/zz|all/one|all/back|all/in/back|#hash
sub/build|!bang|space |space|trailing|1a.dat|a1.dat|z.c|b.c"""


def uploaded(rig: Rig, text: str, *arguments: str) -> tuple[list[str], str]:
    ended = rig.try_submit(text, "--wait", *arguments)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return [line.removeprefix("./") for line in rig.runs()], ended.stderr


def test_an_upload_has_the_files_that_git_would_add(rig: Rig) -> None:
    for path in PATHS.replace("\n", "|").split("|"):
        rig.write(f"src/{path}", "x")
    rig.write("src/.gitignore", RULES)
    rig.write("src/sub/.gitignore", "\ufeff!y.log\r\nkeep.log\r\n/own")
    rig.write(".gitignore", "*")
    git = ["git", "-C", str(rig.folder / "src")]
    environment = {"PATH": os.environ["PATH"]}
    subprocess.run([*git, "init", "-q"], check=True, env=environment)
    listed = subprocess.check_output([*git, "ls-files", "-oz", "--exclude-per-directory=.gitignore"], env=environment)
    files, notes = uploaded(rig, STEPS)
    assert files == sorted(listed.decode().split("\0")[:-1])
    assert "sub/y.log" in files
    assert ".gitignore leaves out !bang, #hash, .hidden.log, 1a.dat, a/b/c/z and " in notes


def test_litter_changes_no_cache_key(rig: Rig) -> None:
    rig.write("src/.gitignore", "*.log\nresults/\n")
    rig.write("src/main.py", "")
    (rig.folder / "src/logs").mkdir()
    plan = STEPS
    assert uploaded(rig, plan)[0] == [".gitignore", "main.py"]
    for path in ["logs/a.log", "__pycache__/a.pyc", "logs/.git", ".hive-earlier-results/1/a"]:
        rig.write(f"src/{path}", "x")
    os.mkfifo(rig.folder / "src/pipe.log")
    (rig.folder / "src/broken.log").symlink_to("missing")
    assert uploaded(rig, plan, "--follow-links")[0] == []
    plan += "outputs: {in: '${{ params.p }}'}\nparams: {p: {type: file}}"
    assert "is in the uploaded folder" in rig.try_submit(plan, "--output-dir", "src/other").stderr
    rig.submit(plan, "-p", "p=@src/.gitignore", "--output-dir", "src/results/new")
    assert (rig.folder / "src/results/new/in").is_file()


def test_local_files_parameters_and_sub_plans_leave_out_the_same_files(rig: Rig) -> None:
    rig.write("src/.gitignore", ".env\n")
    rig.write("src/.env", "secret")
    assert uploaded(rig, STEPS)[0] == [".gitignore"]
    rig.wait_for_total("pieces", 1)
    uncached = STEPS.replace("cache: true, ", "")
    by_parameter = "params: {p: {type: file}}\n" + uncached.replace("[{local: src}]", "{src: '${{ params.p }}'}")
    assert uploaded(rig, by_parameter, "-p", "p=@src")[0] == [".gitignore"]
    rig.write_plan(uncached, "inner.yaml")
    assert uploaded(rig, "steps: [{name: inner, plan: inner.yaml}]")[0] == [".gitignore"]
