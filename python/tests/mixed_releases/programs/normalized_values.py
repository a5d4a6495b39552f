"""A strict task's argument and result have a field that their class derives from the others."""

from dataclasses import dataclass

from hive_orchestration import Worker, task


@dataclass
class Cart:
    prices: list[int]
    total: int = 0

    def __post_init__(self) -> None:
        self.prices = sorted(self.prices)
        self.total = sum(self.prices)


@task(strict=True)
def add_shipping(cart: Cart) -> Cart:
    cart.prices.append(5)
    return cart


cart = Cart([30])
cart.prices.append(20)
with Worker(tasks=[add_shipping]):
    print(add_shipping.submit(cart).result())
