"""The client manages webhooks."""

from contextlib import closing

import pytest
from webhook_receiver import Receiver

from hive_orchestration import NotFoundError
from hive_orchestration.testing import Server


def test_a_webhook_is_set_tested_paused_and_deleted():
    with closing(Receiver()) as receiver, Server(["--set", "webhooks.allow_private_addresses=true"]) as server:
        client = server.client
        assert client.set_webhook("alerts", receiver.url).secret
        client.set_webhook("alerts", receiver.url, events="task.failed", task_types=["resize"], secret="s" * 32)
        [listed] = client.list_webhooks()
        assert (listed.filter["names"], listed.filter["task_types"]) == (["task.failed"], ["resize"])
        posted = client.test_webhook("alerts")
        assert (posted.status, posted.error) == (204, "")
        assert client.pause_webhook("alerts", "maintenance").is_paused
        assert not client.resume_webhook("alerts").is_paused
        client.delete_webhook("alerts")
        with pytest.raises(NotFoundError):
            client.test_webhook("alerts")
