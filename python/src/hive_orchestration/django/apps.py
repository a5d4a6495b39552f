"""What the entry in ``INSTALLED_APPS`` sets up."""

from django.apps import AppConfig
from django.core import checks
from django.db.backends.signals import connection_created

from ..base import framework
from .checks import check_tasks_setting
from .connections import FRAMEWORK
from .late_commits import guard_commits
from .sqlite_locks import begin_immediately
from .timeouts import use_web_timeout


class HiveConfig(AppConfig):
    """Opens no connection, and imports no task module."""

    name = "hive_orchestration.django"
    label = "hive_orchestration"
    verbose_name = "hive"
    default_auto_field = "django.db.models.BigAutoField"

    def ready(self) -> None:
        checks.register(check_tasks_setting)
        framework.install(FRAMEWORK)
        connection_created.connect(guard_commits)
        connection_created.connect(begin_immediately)
        use_web_timeout()
