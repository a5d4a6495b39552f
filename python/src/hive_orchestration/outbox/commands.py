"""The commands ``relay`` and ``outbox``."""

import argparse
import json
import logging
import signal
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from typing import Any

from ..client.submitter import submitter_client
from ..errors import HiveError, NotFoundError, UnavailableError
from ..transport.settings import read_settings
from . import maintenance
from .databases import connector_of
from .relay import Relay, describe_database_failure


def add_commands(commands: Any) -> None:
    """Adds both to argparse's subparsers. ``arguments.run_outbox_command(arguments)`` returns the exit status."""
    relay = _add_command(commands, "relay", "Create the tasks of an outbox table")
    relay.add_argument("--url", help="The nodes' URLs (default: HIVE_URL)")
    relay.add_argument("--once", action="store_true", help="Send the due rows and exit, with 1 if refused rows remain")
    relay.epilog = "The token is HIVE_SUBMITTER_TOKEN, or else the usual credentials of a client."
    relay.set_defaults(run_outbox_command=_run_relay)

    outbox = commands.add_parser("outbox", help="Create, inspect or repair an outbox table")
    outbox.set_defaults(run_outbox_command=_run_action)
    actions = outbox.add_subparsers(dest="action", required=True)
    _add_command(actions, "create", "Create the table if it is missing")
    status = _add_command(actions, "status", "Show the age of the oldest row, and the refused rows")
    status.add_argument(
        "-o", "--output", choices=("text", "json"), default="text", help="Output format (default: text)"
    )
    for name, summary in (("retry", "Send set-aside rows again"), ("discard", "Delete set-aside rows")):
        rows = _add_command(actions, name, summary).add_mutually_exclusive_group(required=True)
        rows.add_argument("--key", help="Only the rows with this key")
        rows.add_argument("--all", action="store_true", help="All set-aside rows")


def _add_command(commands: Any, name: str, summary: str) -> argparse.ArgumentParser:
    parser: argparse.ArgumentParser = commands.add_parser(name, help=summary, description=summary)
    parser.add_argument("database", metavar="DATABASE", help="postgresql://USER@HOST/NAME or sqlite:///PATH")
    return parser


def _run_relay(arguments: argparse.Namespace) -> int:
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    relay = Relay(arguments.database, submitter_client(read_settings(arguments.url)))
    if arguments.once:
        with _connected(arguments.database) as connection:
            print(f"rows relayed: {relay.drain()}")
            refused = maintenance.refused_rows(connection)
        _print_rows(refused)
        return 1 if refused else 0
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt), relay:
        logging.getLogger("hive_orchestration.outbox").info("the outbox relay has started")
        while True:
            time.sleep(1)
    return 0


def _run_action(arguments: argparse.Namespace) -> int:
    with _connected(arguments.database, may_create=arguments.action == "create") as connection:
        if arguments.action == "create":
            maintenance.create_table(connection)
            connection.commit()
        elif arguments.action == "status":
            _print_status(connection, arguments.output == "json")
        else:
            is_retry = arguments.action == "retry"
            count = (maintenance.retry if is_retry else maintenance.discard)(connection, arguments.key)
            if not count and not arguments.all:
                raise NotFoundError(f"no set-aside row has the key {arguments.key!r}", field="--key")
            connection.commit()
            print(f"rows {'to be retried' if is_retry else 'discarded'}: {count}")
    return 0


def _print_status(connection: Any, as_json: bool) -> None:
    status, refused = maintenance.status(connection), maintenance.refused_rows(connection)
    if as_json:
        print(json.dumps({**status._asdict(), "refused": [row._asdict() for row in refused]}))
    else:
        print(f"waiting: {status.waiting}\noldest: {status.oldest_age:.1f}s\nset aside: {status.set_aside}")
        _print_rows(refused)


def _print_rows(rows: list[maintenance.RefusedRow]) -> None:
    for row in rows:
        print(f"{row.key}  {'set aside' if row.is_set_aside else 'retrying'}  {row.error}")


@contextmanager
def _connected(database: str, *, may_create: bool = False) -> Iterator[Any]:
    """Turns a driver's exception into a HiveError, which the command line prints without a traceback."""
    try:
        with closing(connector_of(database, may_create=may_create)()) as connection:
            yield connection
    except HiveError, BrokenPipeError:
        raise
    except Exception as failure:
        raise UnavailableError(describe_database_failure(failure), field="DATABASE") from failure
