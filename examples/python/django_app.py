"""Background jobs in Django: a sign-up sends a welcome mail after its transaction commits. A whole project in one file.

With a node running, start the app and a worker in this folder:

    python django_app.py migrate
    python django_app.py runserver
    python -m hive_orchestration worker django_app
    curl localhost:8000/users -d name=ada -d email=ada@example.com

The mail appears as a file in the folder `mail`. This example connects Django and hive by hand. In a project of your
own, use the app hive_orchestration.django instead: see docs/clients/django.md.
"""

# mypy: disable-error-code="import, misc, untyped-decorator"

import secrets
from functools import partial

import django
from django.conf import settings
from django.contrib.auth import get_user_model
from django.core.mail import EmailMessage
from django.core.mail.backends.filebased import EmailBackend
from django.core.management import execute_from_command_line
from django.db import IntegrityError, close_old_connections, transaction
from django.http import HttpRequest, HttpResponse, JsonResponse
from django.urls import path
from django.views.decorators.http import require_POST
from hive_orchestration import Hive

settings.configure(
    ALLOWED_HOSTS=["localhost", "127.0.0.1"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "users.sqlite3"}},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    ROOT_URLCONF=__name__,
    SECRET_KEY=secrets.token_hex(),
    USE_TZ=True,
)
django.setup()
app = Hive("accounts")


@app.task(retry_on=OSError)  # Retry when the mail server is down, but not when the user is gone.
def send_welcome(user_id: int) -> None:
    """Takes the id and not the model, so that a retry reads the current row."""
    try:
        user = get_user_model().objects.get(pk=user_id)
        message = EmailMessage("Welcome", f"Hello {user.username}", "team@example.com", [user.email])
        EmailBackend(file_path="mail").send_messages([message])
    finally:
        close_old_connections()  # Django does this after a request, but knows nothing of tasks.


@require_POST
def sign_up(request: HttpRequest) -> HttpResponse:
    try:
        with transaction.atomic():
            user = get_user_model().objects.create_user(request.POST["name"], request.POST["email"])
            # A task submitted here could run before the row is visible, or after a rollback.
            transaction.on_commit(partial(send_welcome.submit, user.pk))
    except IntegrityError:
        return JsonResponse({"error": "This name is taken."}, status=409)
    return JsonResponse({"id": user.pk}, status=201)


urlpatterns = [path("users", sign_up)]

if __name__ == "__main__":
    execute_from_command_line()
