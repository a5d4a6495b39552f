"""hive_worker finds this module by its name. Both tasks can safely run twice."""

from datetime import timedelta

from django.utils import timezone
from hive_orchestration import Context, Hive

from .models import Upload

app = Hive("uploads")


@app.task(no_retry_on=(UnicodeDecodeError, Upload.DoesNotExist))
def count_words(ctx: Context, upload_id: int) -> None:
    upload = Upload.objects.get(pk=upload_id)
    words = bytes_read = reported = 0
    with upload.file.open("rb") as file:
        while line := file.readline():
            words += len(line.decode().split())
            bytes_read += len(line)
            if bytes_read - reported >= upload.size / 100:
                reported = bytes_read
                ctx.progress(bytes_read / upload.size, f"{words} words so far")
                ctx.raise_if_canceled()
    Upload.objects.filter(pk=upload_id).update(words=words)


@app.task(cron="0 3 * * *")
def delete_old_uploads() -> None:
    for upload in Upload.objects.filter(created_at__lt=timezone.now() - timedelta(days=7)):
        upload.file.delete(save=False)
        upload.delete()
