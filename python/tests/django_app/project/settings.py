"""Tests append to their copy of this file."""

BACKEND = "hive_orchestration.django.HiveBackend"
INSTALLED_APPS = ["hive_orchestration.django", "shop", "billing"]
DATABASES = {name: {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{name}.db"} for name in ("default", "other")}
TASKS = {
    "default": {"BACKEND": BACKEND, "QUEUES": ["default", "mail"]},
    "retried": {"BACKEND": BACKEND, "OPTIONS": {"max_attempts": 3, "backoff": 0.001}},
    "limited": {"BACKEND": BACKEND, "OPTIONS": {"run_timeout": 1}},
    "impatient": {"BACKEND": BACKEND, "OPTIONS": {"submit_timeout": 0.2}},
}
USE_TZ = True
