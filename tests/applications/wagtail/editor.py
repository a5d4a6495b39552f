"""Edits pages through Wagtail's admin, and searches as a visitor. test_wagtail.py runs this in the project."""

from pathlib import Path

from django.contrib.auth.models import User
from django.core.files.base import ContentFile
from django.db import transaction
from django.db.models.signals import post_save
from django.test import Client
from django_project import wait_for
from hive_orchestration import get_client
from hive_orchestration.django import outbox
from home.models import HomePage
from wagtail.documents.models import Document

TITLES = ["Alpaca", "Badger", "Cheetah", "Dolphin", "Egret", "Ferret", "Gazelle", "Heron"]


def wait_for_worker(**_):
    wait_for(lambda: all(one.state in ("completed", "failed") for one in get_client().list_tasks()))


def wait_for_all_tasks():
    wait_for(lambda: outbox.status().waiting == 0)
    wait_for_worker()
    assert outbox.status().set_aside == 0


def publish(browser, url, title, slug):
    response = browser.post(url, {"title": title, "slug": slug, "action-publish": "Publish"})
    assert response.status_code == 302, response.content
    wait_for_all_tasks()


def is_found(title):
    return f">{title}</a>" in Client().get("/search/", {"query": title}).content.decode()


def check_site():
    # Each save lasts until the node's tasks have run, so a task that is sent too early always reads the old row.
    post_save.connect(wait_for_worker, sender=HomePage)
    browser = Client()
    browser.force_login(User.objects.create_superuser("editor"))
    home = HomePage.objects.get()
    for number, title in enumerate(TITLES):
        slug = f"page-{number}"
        publish(browser, f"/admin/pages/add/home/homepage/{home.pk}/", "Untitled", slug)
        publish(browser, f"/admin/pages/{HomePage.objects.get(slug=slug).pk}/edit/", title, slug)
    found = list(filter(is_found, TITLES))
    assert found == TITLES, found

    with transaction.atomic():  # its tasks would fail, because the page never exists
        HomePage.objects.get(pk=home.pk).add_child(instance=HomePage(title="Ibis"))
        transaction.set_rollback(True)

    document = Document.objects.create(title="Menu", file=ContentFile(b"soup", "menu.txt"))
    path = Path(document.file.path)
    wait_for_all_tasks()
    document.delete()  # Wagtail enqueues this task from on_commit
    wait_for_all_tasks()
    assert not path.exists()
