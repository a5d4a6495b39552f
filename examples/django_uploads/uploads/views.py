"""The upload form and the progress page."""

from typing import Any

from django import forms
from django.contrib.auth.decorators import login_required
from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from hive_orchestration import DeadlineExceededError, NotFoundError, UnavailableError
from hive_orchestration.django import outbox
from hive_orchestration.outbox import SetAsideError

from .models import Upload
from .tasks import count_words

BYTES_MAX = 500_000_000


class UploadForm(forms.Form):
    file = forms.FileField(max_length=100)

    def clean_file(self) -> Any:
        if self.cleaned_data["file"].size > BYTES_MAX:
            raise forms.ValidationError(f"The file must have at most {BYTES_MAX:,} bytes.")
        return self.cleaned_data["file"]


@login_required
def new_upload(request: HttpRequest) -> HttpResponse:
    form = UploadForm(request.POST, request.FILES) if request.method == "POST" else UploadForm()
    if not form.is_valid():
        return render(request, "form.html", {"form": form})
    file = form.cleaned_data["file"]
    with transaction.atomic():  # Saves both the upload and its task, or neither. The node may be down.
        upload = Upload.objects.create(owner=request.user, file=file, size=file.size)
        upload.task_key = outbox.submit(count_words, upload.pk)
        upload.save(update_fields=["task_key"])
    return redirect("progress", upload.pk)


@login_required
def progress(request: HttpRequest, upload_id: int) -> HttpResponse:
    # hive does not know this site's users, so the task is reached only through a row that the user owns.
    upload = get_object_or_404(Upload, pk=upload_id, owner=request.user)
    return render(request, "progress.html", {"upload": upload, **_state_of(upload)})


def _state_of(upload: Upload) -> dict[str, Any]:
    if upload.words is not None:
        return {"percent": 100, "text": f"Done: {upload.words} words", "has_ended": True}
    failed = {"text": "The file could not be processed.", "has_ended": True}
    try:
        handle = outbox.find(upload.task_key)
        if handle is None:  # The task is still in the outbox.
            return {"text": "Waiting"}
        if handle.status() in ("failed", "canceled"):
            return failed
        fraction, message = handle.progress()
    except UnavailableError, DeadlineExceededError:
        return {"text": "The progress is not available right now."}
    except NotFoundError, SetAsideError:
        return failed
    return {"percent": round(100 * fraction), "text": message or "Waiting"}
