"""Snakemake's own tests for executor plug-ins."""

import pytest
import snakemake.common.tests
from snakemake_executor_plugin_hive import ExecutorSettings


@pytest.mark.long
class TestWorkflows(snakemake.common.tests.TestWorkflowsLocalStorageBase):
    __test__ = True

    @pytest.fixture(autouse=True)
    def _use_node(self, rig):
        self.url = rig.nodes[0].url

    def get_executor(self):
        return "hive"

    def get_executor_settings(self):
        return ExecutorSettings(url=self.url)
