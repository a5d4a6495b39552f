"""Uses the example application as its visitors would. test_django_example.py runs this with ``manage.py shell``."""

import os
import subprocess
import sys
from datetime import timedelta

from django.contrib.auth.models import User
from django.core.files.uploadedfile import SimpleUploadedFile
from django.core.management import call_command
from django.test import Client
from django.utils import timezone
from django_project import wait_for
from uploads.models import Upload

from hive_orchestration import get_client

REFRESH = 'http-equiv="refresh"'


def visitor(name):
    client = Client(SERVER_NAME="localhost")
    assert b'name="password"' in client.get("/uploads/1/", follow=True).content
    client.force_login(User.objects.create_user(name))
    return client


def page_with(client, url, text):
    return wait_for(lambda: page if text in (page := client.get(url).content.decode()) else None)


def check_example():
    call_command("migrate", verbosity=0)
    call_command("makemigrations", check=True, dry_run=True)
    ada, bob, hive = visitor("ada"), visitor("bob"), get_client()
    assert b"is empty" in ada.post("/", {"file": SimpleUploadedFile("empty.txt", b"")}).content
    text = ada.post("/", {"file": SimpleUploadedFile("a.txt", b"one two\nsix ten\n")}).url
    binary = bob.post("/", {"file": SimpleUploadedFile("b.bin", b"\xff")}).url
    assert REFRESH in page_with(ada, text, "Waiting")
    assert not hive.list_tasks(), "the tasks wait in the outbox"
    assert bob.get(text).status_code == ada.get(binary).status_code == 404

    os.remove("media/a.txt")
    os.mkfifo("media/a.txt")  # lets the test hold the task at half of its file
    with subprocess.Popen([sys.executable, "manage.py", "hive_worker", "--grace=60"]) as worker:
        try:
            with open("media/a.txt", "r+b", buffering=0) as pipe:
                pipe.write(b"one two\n")
                assert 'value="50"' in page_with(ada, text, "2 words so far")
                pipe.write(b"six ten\n")
            assert REFRESH not in page_with(ada, text, "Done: 4 words")
            assert REFRESH not in page_with(bob, binary, "could not be processed")
            assert len(hive.list_tasks(task_type="uploads.count_words")) == 2

            Upload.objects.filter(owner__username="ada").update(created_at=timezone.now() - timedelta(days=8))
            wait_for(hive.list_schedules)
            hive.trigger_schedule("uploads.delete_old_uploads")
            wait_for(lambda: Upload.objects.count() == 1)
            assert os.listdir("media") == ["b.bin"]
        finally:
            worker.kill()
