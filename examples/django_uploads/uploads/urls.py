"""The site's pages."""

from django.contrib.auth.views import LoginView
from django.urls import path

from . import views

urlpatterns = [
    path("", views.new_upload),
    path("uploads/<int:upload_id>/", views.progress, name="progress"),
    path("accounts/login/", LoginView.as_view(template_name="form.html")),
]
