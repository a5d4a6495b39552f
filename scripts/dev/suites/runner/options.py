"""The command line of scripts/test."""

import argparse
import re

from .suites import LONG_SUITES, SHORT_SUITES, SMOKE_SUITES, Ctest, Suite

NOTES = """\
Options after -- go to the runner of one suite: ctest, pytest or Vitest.
Without a SUITE or an option, it runs the smoke tests: every layer once. -k, -- and --sanitize alone select cpp.
HIVE_TEST_DATA names a folder that contains wfinstances/; the tests that read it are skipped without it.
HIVED names an existing hived for all but the C++ tests, in place of the one that this script builds.

examples:
  scripts/test config_tests -k endpoint
  scripts/test python -k tls --disturb 1 --repeat 50
  scripts/test dashboard -- tests/plan.test.ts
"""


def _suite(name: str) -> Suite:
    if name.endswith(("_tests", "_integration")):
        return Ctest(name)
    for suite in (*SMOKE_SUITES, *LONG_SUITES):
        if suite.name == name:
            return suite
    raise argparse.ArgumentTypeError(f"there is no suite '{name}': name one from --list, or a C++ test program")


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError("needs a number from 1")
    return int(text)


def _share(text: str) -> str:
    found = re.fullmatch(r"(\d+)/(\d+)", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]):
        raise argparse.ArgumentTypeError("needs a share and the number of shares, from 1/8 to 8/8 for example")
    return text


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="scripts/test",
        description="Installs what is missing, builds, and runs tests, with a summary.",
        epilog=NOTES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("suites", nargs="*", type=_suite, metavar="SUITE", help="one from --list, or a program such as config_tests")
    add("--list", action="store_true", help="name every suite, with what it needs and how long it takes")
    add("-k", dest="pattern", default="", help="only the matching tests of one suite, from both runs and at full size")
    add("--repeat", type=_positive, default=1, metavar="N", help="N rounds in a row; stops after one that fails")
    add("--disturb", type=_positive, metavar="SEED", help="beside a busy loop, and with random pauses of processes")
    add("--share", type=_share, metavar="I/N", help="only one of N shares of the suites cpp and python")
    add = parser.add_mutually_exclusive_group().add_argument
    add("--all", action="store_true", help="the short run, which tests every feature; -k and -- then keep to it")
    add("--long", action="store_true", help="what the short run leaves out; build-quick/ then keeps optimized rules")
    add = parser.add_mutually_exclusive_group().add_argument
    add("--sanitize", action="store_true", help="with AddressSanitizer and UndefinedBehaviorSanitizer, in build-asan/")
    add("--optimized", action="store_true", help="optimized, in build/; the default is unoptimized, in build-quick/")
    add("--gcc", action="store_true", help="unoptimized, but compiled with GCC instead of clang, in build-quick-gcc/")
    return parser


def _default_suites(options: argparse.Namespace) -> list[Suite]:
    if options.is_selection or options.sanitize:
        return [Ctest("cpp")]
    return LONG_SUITES if options.long else SHORT_SUITES if options.all else SMOKE_SUITES


def parse_options(arguments: list[str]) -> argparse.Namespace:
    """The options, with the default suites filled in. Adds `for_runner`, `is_selection` and `length`."""
    parser = _parser()
    end = arguments.index("--") if "--" in arguments else len(arguments)
    options = parser.parse_intermixed_args(arguments[:end])
    options.for_runner = arguments[end + 1 :]
    options.is_selection = bool(options.pattern or options.for_runner)
    options.length = "" if options.is_selection and not options.all else "long" if options.long else "short"
    options.suites = list(dict.fromkeys(options.suites or _default_suites(options)))
    if options.is_selection and len(options.suites) > 1:
        parser.error("-k and -- apply to one suite only")
    if options.share and not {suite.name for suite in options.suites} <= {"cpp", "python"}:
        parser.error("--share applies to the suites cpp and python only")
    return options
