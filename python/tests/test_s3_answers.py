"""An S3 store whose address answers with something else than the bucket for a while."""

import os
import subprocess
import threading
from contextlib import contextmanager, suppress

import pytest
from file_rig import MIB, program
from s3_mocks import Bucket, refusal
from test_s3_store import DATA_LOSS, failed_check, node_with, round_trip
from waiting_for import eventually

PAGE = (200, b"<html>maintenance</html>", {"Content-Type": "text/html", "ETag": '"page"'})
NO_ROUTE = (404, b"default backend - 404")
NOT_S3 = "not as an S3 server does"


@pytest.fixture
def bucket():
    with Bucket() as mock:
        yield mock


@pytest.fixture
def settings(bucket, tmp_path):
    (tmp_path / "keys").write_text("first:secret\n")
    return {"HIVE_FILES_S3_ENDPOINT": bucket.url, "HIVE_FILES_S3_KEYS_FILE": str(tmp_path / "keys")}


@pytest.fixture
def rig(settings, tmp_path):
    with node_with({**settings, "HIVE_FILES_HOLD_MS": "600000"}, tmp_path) as started:
        yield started


def for_pieces(answer, *methods):
    return lambda method, path: answer if method in methods and not path.endswith("hive-mark") else None


def trouble(rig):
    return rig.totals().get("trouble", "")


@contextmanager
def refused_upload(rig, text, reason):
    """The upload is refused before the block, which repairs the store, and succeeds after it."""
    command = [program("hivectl"), "file", "put", rig.write("upload", text)]
    with subprocess.Popen(command, env=rig.environment, stdout=subprocess.PIPE, text=True) as upload:
        try:
            eventually(lambda: reason in trouble(rig) or upload.poll() is not None, "the node answers")
            assert upload.poll() is None
            yield
            assert rig.content(upload.communicate(timeout=60)[0].strip()) == text
        finally:
            upload.kill()


@pytest.mark.parametrize(
    ("answer", "reason"), [(PAGE, NOT_S3), ((200, b""), NOT_S3), (refusal(200, "InternalError"), "200 InternalError")]
)
@pytest.mark.sampled
def test_status_200_alone_does_not_acknowledge_a_piece(bucket, rig, answer, reason):
    bucket.interfere = for_pieces(answer, "PUT")
    with refused_upload(rig, "content", reason):
        bucket.interfere = lambda *_: None


def test_an_upload_to_a_bucket_that_has_just_lost_its_mark_waits(bucket, rig):
    round_trip(rig, "before")
    real, bucket.objects = bucket.objects, {}
    with refused_upload(rig, "content", "lacks this cluster's mark"):
        bucket.objects = real


@pytest.mark.long
def test_concurrent_pieces_share_a_read_of_the_mark(bucket, rig):
    round_trip(rig, "before")
    pair = threading.Barrier(2)

    def answer_slowly_in_pairs(method, _path):
        if method == "PUT":
            with suppress(threading.BrokenBarrierError):
                pair.wait(10)
            threading.Event().wait(0.2)

    bucket.interfere = answer_slowly_in_pairs
    bucket.requests.clear()
    rig.put("large", os.urandom(16 * MIB))
    methods = [method for method, _ in bucket.requests]
    assert 0 < methods.count("GET") < methods.count("PUT") == 4


@pytest.mark.long
def test_other_answers_than_those_of_s3_never_mark_a_piece_as_lost(bucket, rig):
    tree = rig.put("file", b"content")
    for answer, reason in [(PAGE, NOT_S3), (NO_ROUTE, NOT_S3), (refusal(200, "InternalError"), "200 InternalError")]:
        bucket.interfere = for_pieces(answer, "GET")
        assert reason in failed_check(rig)
    bucket.interfere = lambda _, path: NO_ROUTE if path in bucket.pieces() else None  # the listing has the piece
    assert NOT_S3 in failed_check(rig)
    bucket.interfere = lambda *_: PAGE
    failed_check(rig)
    assert NOT_S3 in rig.try_ctl("file", "check").stderr
    assert "adopt" not in trouble(rig)
    bucket.interfere = lambda *_: None
    assert rig.totals().get("pieces_damaged", 0) == 0
    assert rig.content(tree) == "content"
    bucket.objects[bucket.pieces()[0]] = b"changed"
    assert rig.try_ctl("file", "check").returncode == DATA_LOSS


def test_a_page_does_not_count_as_a_removal(bucket, settings, tmp_path):
    bucket.interfere = for_pieces(PAGE, "DELETE")
    with node_with({**settings, "HIVE_FILES_HOLD_MS": "1000"}, tmp_path) as rig:
        rig.put("file", b"content")
        eventually(lambda: "answered a DELETE" in trouble(rig), "the removal fails")
        bucket.interfere = lambda *_: None
        rig.wait_for_total("pieces", 0)  # an upload that outlasts its hold stores the piece again
        rig.wait_for_total("pieces_to_remove", 0)
        assert bucket.pieces() == []


def test_a_server_without_etags_and_error_codes_works(bucket, settings, tmp_path):
    bucket.headers, bucket.absent = {}, (404, b"")
    with node_with(settings, tmp_path) as rig:
        round_trip(rig, "<html><Error><Code>content</Code></Error></html>")
        bucket.objects.pop(*bucket.pieces())
        assert rig.try_ctl("file", "check").returncode == DATA_LOSS


@pytest.mark.long
def test_an_unreadable_piece_is_a_warning_although_the_mark_is_readable(bucket, rig):
    rig.put("file", b"content")
    (piece,) = bucket.pieces()
    bucket.interfere = lambda _, path: refusal(403, "InvalidObjectState") if path == piece else None
    failed_check(rig)
    round_trip(rig, "other")
    assert "InvalidObjectState; restore the object" in rig.ctl("status")
    assert "\nhive_file_store_ok 0" in rig.metrics()
    bucket.interfere = lambda *_: None
    eventually(lambda: "\nhive_file_store_ok 1" in rig.metrics(), "the warning ends without a read")


def test_a_new_node_shows_that_a_space_has_cut_its_secret_key(bucket, settings, tmp_path):
    bucket.keys = {"first": ("two words", None)}
    (tmp_path / "keys").write_text("first:two words\n")
    with node_with(settings, tmp_path) as rig:
        eventually(lambda: "a secret key must have no spaces" in rig.ctl("status"), "the status warns")
        assert "\nhive_file_store_ok 0" in rig.metrics()
        bucket.keys = {"first": ("two", None)}  # a comment may follow the keys
        eventually(lambda: "\nhive_file_store_ok 1" in rig.metrics(), "the warning ends")
