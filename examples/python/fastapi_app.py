"""Background jobs in FastAPI: a request starts an export, and a later one fetches it.

With a node running, start the app and a worker in this folder:

    uvicorn fastapi_app:app
    python -m hive_orchestration worker fastapi_app
    curl localhost:8000/exports -H 'content-type: application/json' -d '{"customer": "acme", "month": "2027-01-01"}'
    curl localhost:8000/exports/TASK_ID
"""

# mypy: disable-error-code="import, misc, var-annotated"

from datetime import date
from decimal import Decimal

from fastapi import FastAPI, HTTPException, Response
from hive_orchestration import DeadlineExceededError, Hive, InvalidArgumentError, NotFoundError, TaskFailedError
from pydantic import BaseModel, Field

app = FastAPI()
hive = Hive("sales", edition=2027)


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
async def start_export(order: Order) -> dict[str, str]:
    # `unique` makes a double click return the export in progress. `fair_key` makes customers take turns.
    job = export.with_options(unique=f"{order.customer}:{order.month}", fair_key=order.customer)
    handle = await job.submit_async(order)
    return {"task_id": handle.task_id}


@app.get("/exports/{task_id}", response_model=Export)
async def get_export(task_id: str) -> object:
    """Waits up to 10 seconds without blocking other requests. A real app also checks who owns the task."""
    try:
        return await export.handle(task_id).result_async(timeout=10)
    except DeadlineExceededError:
        return Response(status_code=202)
    except (NotFoundError, InvalidArgumentError):
        raise HTTPException(404, "There is no such export.") from None
    except TaskFailedError:
        raise HTTPException(500, "The export failed.") from None
