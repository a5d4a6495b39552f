// A workflow waits for a signal beside an idle port. The clock stands still, so any wait would last for ever.
const hive = await import(process.env.PACKAGE);
const { replay } = await import(new URL("testing.js", process.env.PACKAGE));

const order = hive.workflow("order", (_, ctx) => {
  new MessageChannel().port1.on("message", () => {});
  return ctx.signal("paid");
});
performance.now = () => 1;
console.log("waits for", ...(await replay(order, [])).next);
process.exit(0);
