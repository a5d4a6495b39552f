"""An upload keeps its own result, because the node purges finished tasks."""

from django.conf import settings
from django.db import models


class Upload(models.Model):
    owner = models.ForeignKey(settings.AUTH_USER_MODEL, on_delete=models.CASCADE)
    file = models.FileField()
    size = models.PositiveBigIntegerField()
    created_at = models.DateTimeField(auto_now_add=True)
    task_key = models.CharField(max_length=128)
    words = models.PositiveBigIntegerField(null=True)
