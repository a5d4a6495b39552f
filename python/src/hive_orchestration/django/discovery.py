"""Finds the ``tasks`` modules of the installed apps."""

import sys
from types import ModuleType

from django.apps import apps
from django.utils.module_loading import autodiscover_modules


def import_task_modules() -> list[ModuleType]:
    """Imports each app's ``tasks``. Of a package, the result also has the submodules that were imported."""
    autodiscover_modules("tasks")
    prefixes = tuple(f"{app.name}.tasks." for app in apps.get_app_configs())
    return [module for name, module in sys.modules.copy().items() if module and f"{name}.".startswith(prefixes)]
