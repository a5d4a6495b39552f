// A program that follows the guides. Cache keys hash the text of its functions, so do not edit or reformat them.
import { Hive } from "../../../typescript/dist/index.js";

const app = new Hive("shop", { edition: 2028, slots: 4 });
const BONUS = 2;

const price = app.task("price", ({ item, count = 1 }) => 100 * item.length * count);
const ship = app.task(
  "ship",
  { maxAttempts: 5, backoff: "2s", runTimeout: "1m", priority: 3, labels: { team: "mail" } },
  (parcel) => parcel.item,
);
const renderPreview = app.task(
  "render-preview",
  { delay: "1d", unique: { on_conflict: "replace", lasting: "waiting" } },
  () => {},
);

const lengthOf = (reads) => reads.length + BONUS;
const measure = app.task("measure", (sample) => lengthOf(sample.reads));
const describe = app.task("describe", (bases, ctx) => `${ctx.item.id}: ${bases}`);
const summarize = app.task("summarize", (lines) => lines.join(", "));

const note = () => "done";

const order = app.workflow("order", (item, ctx) =>
  ctx.undo("refund", note, async () => {
    await ctx.step("charge", note, { args: [{ item, due: new Date(0) }, 1250] });
    await ctx.step("charge", note, { args: [{ b: [1, null], a: 0.5 }], maxAttempts: 2 });
    await ctx.sleep("nap", "1ms");
    await ctx.signal("address", { timeout: "3d" });
    await ctx.approval("release", { prompt: "Ship it?" });
    await ctx.changed("with prices");
    return await ctx.all([ctx.call(price, { item }), ctx.call(price, { item, count: 2 })]);
  }),
);
const cart = app.workflow("cart", async (customer, ctx) => `${customer} buys ${await ctx.signal("add")}`);

const plan = app.plan("samples");
const lengths = plan.map(measure, [{ id: "liver", reads: "ACGT" }], { nameBy: "id", cache: true });
plan.call(summarize, plan.mapItemsOf(describe, lengths, { cache: true }), { cache: { version: "2" } });

await app.start();
await price.run({ item: "tea" });
await ship.run({ item: "lamp", due: new Date(0) }, { idempotencyKey: "parcel-17" });
await renderPreview.submit("home", { unique: "home" });
const run = await order.submit("book");
await run.signal("address", "Oslo");
await run.approve((await run.waitUntilAsked("release")).id);
await run.result();
await (await cart.keyed("cart:ada", "Ada").signal("add", "pen")).result();
await (await plan.submit()).result();
await app.client.setSchedule("shop.tea", { cron: "0 3 29 2 *" }, { task: price, input: { item: "tea" } });
await app.drain();
