"""Background jobs in FastAPI: a request starts an export, and a later one fetches it.

With a node running, start the app and a worker in this folder:

    uvicorn fastapi_app:app
    python -m hive_orchestration worker fastapi_app
    curl localhost:8000/exports -H 'X-User: ada' --json '{"customer": "acme", "month": "2027-01-01"}'
    curl localhost:8000/exports/TASK_ID -H 'X-User: ada'

Only the user who started an export can fetch it. Anyone can send the header X-User, so replace it with your login.
"""

# mypy: disable-error-code="import, misc, untyped-decorator, var-annotated"

import json
from datetime import date
from decimal import Decimal
from typing import Annotated

from fastapi import FastAPI, Header, HTTPException, Response
from hive_orchestration import (
    DeadlineExceededError,
    Hive,
    InvalidArgumentError,
    NotFoundError,
    PermissionDeniedError,
    TaskFailedError,
    get_task,
)
from pydantic import BaseModel, Field

app = FastAPI()
hive = Hive("sales")
User = Annotated[str, Header(alias="X-User", min_length=1, max_length=64)]


class Order(BaseModel):
    customer: str = Field(min_length=1, max_length=20)
    month: date


class Export(BaseModel):
    file: str
    total: Decimal


@hive.task(run_timeout="10m")
def export(order: Order) -> Export:
    """Runs on a worker, which rebuilds the Order from its annotation."""
    return Export(file=f"{order.customer}/{order.month:%Y-%m}.csv", total=Decimal("19.90"))


@app.post("/exports", status_code=202)
async def start_export(user: User, order: Order) -> dict[str, str]:
    # `unique` makes a double click return the export in progress. `fair_key` makes customers take turns.
    # The key includes the user, or a colleague would get the id of a task that is not theirs.
    key = json.dumps([user, order.customer, str(order.month)])
    job = export.with_options(labels={"owner": user}, unique=key, fair_key=order.customer)
    handle = await job.submit_async(order)
    return {"task_id": handle.task_id}


@app.get("/exports/{task_id}", response_model=Export)
async def get_export(user: User, task_id: str) -> object:
    """Waits up to 10 seconds without blocking other requests."""
    try:
        # Task ids are easy to guess, so another user's task must look like one that does not exist.
        found = await get_task(task_id)
        if found is None or found.task_type != "sales.export" or found.labels.get("owner") != user:
            raise HTTPException(404, "There is no such export.")
        return await export.handle(task_id).result_async(timeout=10)
    except DeadlineExceededError:
        return Response(status_code=202)
    except NotFoundError, InvalidArgumentError, PermissionDeniedError:  # purged, not an id, or outside the scope
        raise HTTPException(404, "There is no such export.") from None
    except TaskFailedError:
        raise HTTPException(500, "The export failed.") from None
