"""``manage.py hive_worker``."""

import argparse
import logging
import sys
from typing import Any

from django.conf import settings
from django.core.management.base import BaseCommand, CommandError
from django.db import DEFAULT_DB_ALIAS

from ....commands.flags import add_node_flags, add_worker_flags
from ....commands.working import exit_status_of, run_worker
from ....development import develop
from ....errors import HiveError, InvalidArgumentError
from ....worker import Worker
from ... import outbox
from ...loading import project_worker
from ...relaying import outbox_aliases, require_rights, required_aliases
from ...reloading import repeat_arguments


class Command(BaseCommand):
    """Takes the flags of ``python -m hive_orchestration worker``."""

    help = "Run the tasks of all installed apps, until SIGTERM or Ctrl-C."
    requires_system_checks = ()  # they run in _load, where --dev can wait for a fix

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        add = parser.add_argument
        add("modules", nargs="*", metavar="MODULE", help="a module with tasks, besides the tasks modules of the apps")
        add("--dev", action="store_true", help="also run a local node, and restart the worker when its source changes")
        add_node_flags(parser)
        add_worker_flags(parser, version_flag="--code-version")
        outbox_help = "relay this database's outbox in any case (default: %(const)s); repeatable"
        add("--outbox", action="append", nargs="?", const=DEFAULT_DB_ALIAS, metavar="ALIAS", help=outbox_help)
        add("--skip-checks", action="store_true", help="skip the system checks")

    def handle(self, **options: Any) -> None:
        try:
            status = self._run(options)
        except HiveError as failure:
            raise CommandError(str(failure), returncode=exit_status_of(failure)) from failure
        if status:
            sys.exit(status)

    def _run(self, options: dict[str, Any]) -> int:
        if isinstance(options["outbox"], str):  # a keyword of call_command()
            options["outbox"] = [options["outbox"]]
        if any(alias not in settings.DATABASES for alias in options["outbox"] or ()):
            aliases = ", ".join(settings.DATABASES)
            raise InvalidArgumentError("must be an alias in DATABASES", field="--outbox", next_step=f"use {aliases}")
        if options["data_dir"] and not options["dev"]:
            raise InvalidArgumentError("only applies to a local node", field="--data-dir", next_step="add --dev")
        if not options["dev"] or options.get("exit_on_change"):  # the latter is the process that --dev starts
            return run_worker(lambda: self._load(options), options, is_command_line=self._called_from_command_line)
        if options.get("url"):
            raise InvalidArgumentError("cannot be used with --dev", field="--url", next_step="use --http-listen")
        if not self._called_from_command_line:
            raise InvalidArgumentError("cannot be used with call_command()", field="--dev", next_step="run manage.py")
        return develop(repeat_arguments(), options["data_dir"], options["listen"], options["http_listen"])

    def _load(self, options: dict[str, Any]) -> Worker:
        if not options["skip_checks"]:
            self.check()
        worker = project_worker(options["modules"])
        _add_relays(worker, options)
        if not settings.LOGGING:  # the worker logs to the console too, so each of Django's lines would appear twice
            logger = logging.getLogger("django")
            logger.handlers = [handler for handler in logger.handlers if handler.name != "console"]
        return worker


def _add_relays(worker: Worker, options: dict[str, Any]) -> None:
    """``--outbox`` replaces the outboxes of the project's own Worker. Those that the project needs are added."""
    named, required = options["outbox"] or [], required_aliases()
    has_app = any(function._app for function in worker._functions.values())  # its submits can join a transaction
    aliases = dict.fromkeys([*named, *(outbox_aliases() if has_app else required)])
    databases: list[Any] = [outbox.database(alias) for alias in aliases]
    if not named and worker._outbox is not None:
        databases += worker._outbox if isinstance(worker._outbox, list) else [worker._outbox]
    worker._override(outbox=databases)
    if required and not options.get("detect"):
        if options.get("url"):  # the flags are applied only after loading
            worker._override(url=options["url"])
        require_rights(worker._new_relays()[0])  # all relays have the same credentials
