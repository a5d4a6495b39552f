// An app's module. It starts its worker only with the argument "work".
import { Hive } from "hive-orchestration";

const charge = (item) => console.log(`charge ${item}`);
const refundIfCharged = (item) => console.log(`refund ${item}`);

export const app = new Hive("shop", { grace: "1m" });
const ship = app.task("ship", (to) => `${to.item} goes to ${to.address}`);

export const order = app.workflow("order", ({ item }, ctx) =>
  ctx.undo("refund", () => refundIfCharged(item), async () => {
    await ctx.step("charge", () => charge(item));
    return ctx.call(ship, { item, address: await ctx.signal("address") });
  }));

if (process.argv[2] === "work") await app.run();
