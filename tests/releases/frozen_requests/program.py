"""A program that follows the guides. Cache keys hash the text of its functions, so do not edit or reformat them."""

from dataclasses import dataclass
from datetime import UTC, date, datetime
from decimal import Decimal

from hive_orchestration import Context, Hive

app = Hive("shop", edition=2028, slots=4)
BONUS = 2


@dataclass
class Parcel:
    item: str
    due: date
    weight: Decimal = Decimal("1.5")


@app.task
def price(item: str, count: int = 1) -> int:
    return 100 * len(item) * count


@app.task(max_attempts=5, backoff="2s", run_timeout="1m", priority=3, labels={"team": "mail"})
def ship(parcel: Parcel, at: datetime) -> str:
    return f"{parcel.item} at {at:%H}"


@app.task(delay="1d", unique={"on_conflict": "replace", "lasting": "waiting"})
def render_preview(page: str) -> None: ...


@app.task(cron="0 3 29 2 *", time_zone="Europe/Berlin")
def clear_sessions() -> None: ...


urgent_price = price.with_options(priority=9)


def length_of(reads: str) -> int:
    return len(reads) + BONUS


@app.task(cache=True)
def measure(sample: dict[str, str]) -> int:
    return length_of(sample["reads"])


@app.task(cache=True)
def describe(sample: dict[str, str], bases: int) -> str:
    """The key also covers the function that it names, with its options and its app."""
    return f"{sample['id']}: {bases} for {urgent_price('base')}"


@app.task(cache={"version": "2"})
def summarize(lines: list[str]) -> str:
    return ", ".join(lines)


def note(*_values: object, **_named: object) -> str:
    return "done"


@app.workflow
async def order(ctx: Context, item: str) -> int:
    async with ctx.undo("refund", note, item):
        await ctx.step("charge", note, Parcel(item, date(2028, 1, 31)), cents=1250)
        await ctx.step("charge", note, {"b": [1, None], "a": 0.5}, max_attempts=2)
        await ctx.sleep("nap", "1ms")  # sleep-allowed: an entry of the journal
        await ctx.signal("address", timeout="3d")
        await ctx.approval("release", prompt="Ship it?")
        await ctx.changed("with prices")
        return sum(await ctx.all([ctx.call(price, item), ctx.call(price, item, count=2)]))


@app.workflow
async def cart(ctx: Context, customer: str) -> str:
    return f"{customer} buys {await ctx.signal('add')}"


plan = app.plan("samples")
lengths = plan.call(measure.with_options(items=[{"id": "liver", "reads": "ACGT"}], name_by="id"))
plan.call(summarize, plan.call(describe.with_options(items_of=lengths), bases=lengths))

with app:
    price.submit("tea").result()
    parcel = Parcel("lamp", date(2028, 1, 31))
    ship.with_options(idempotency_key="parcel-17").submit(parcel, datetime(2028, 1, 1, 8, tzinfo=UTC)).result()
    render_preview.with_options(unique="home").submit("home")
    run = order.submit("book")
    run.signal("address", "Oslo")
    run.approve(run.wait_until_asked("release").id)
    run.result()
    cart.handle(cart.keyed("cart:ada", customer="Ada").signal("add", "pen").task_id).result()
    plan.submit().result()
    while not app.client.list_schedules():  # the worker declares them in the background
        pass
