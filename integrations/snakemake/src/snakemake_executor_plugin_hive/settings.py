"""The plug-in's command-line options, and what Snakemake must know about it."""

from dataclasses import dataclass, field

from snakemake_interface_executor_plugins.settings import CommonSettings, ExecutorSettingsBase


@dataclass
class ExecutorSettings(ExecutorSettingsBase):
    """Each field becomes an option ``--hive-NAME``."""

    url: str | None = field(
        default=None,
        metadata={"help": "HTTP addresses of hive's nodes, separated by commas. Defaults to HIVE_URL."},
    )
    queue: str | None = field(
        default=None,
        metadata={"help": "Queue for jobs that have no resource hive_queue."},
    )


common_settings = CommonSettings(
    non_local_exec=True,
    implies_no_shared_fs=False,
    job_deploy_sources=False,
    # Snakemake would quote the values for Python, and the shell would change some of them.
    pass_envvar_declarations_to_cmd=False,
    auto_deploy_default_storage_provider=False,
)
