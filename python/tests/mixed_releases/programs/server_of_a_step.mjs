// One step opens a server with ctx.abortSignal, and the next is canceled. Prints what the cleanup finds.
// The argument is "task", "workflow", or "shielded" for a task that opens the server in a shield.
import { once } from "node:events";
import { createServer } from "node:net";

const hive = await import(process.env.PACKAGE);
const kind = process.argv[2];
const server = createServer();

const preview = (kind === "workflow" ? hive.workflow : hive.task)("preview", async (_, ctx) => {
  const open = () =>
    ctx.step("open", () => once(server.listen({ host: "127.0.0.1", port: 0, signal: ctx.abortSignal }), "listening"));
  const cleanUp = () =>
    ctx.step("clean up", () => console.log(`listening=${server.listening} aborted=${ctx.abortSignal.aborted}`));
  await (kind === "shielded" ? ctx.shield(open) : open());
  try {
    await ctx.step("serve", async () => {
      server.emit("serving");
      await once(ctx.abortSignal, "abort");
    });
  } finally {
    await (kind === "workflow" ? ctx.shield(cleanUp) : cleanUp());
  }
});

await new hive.Worker({ tasks: [preview] }).start();
const [, run] = await Promise.all([once(server, "serving"), preview.submit()]);
await run.cancel();
console.log((await run.ended()).status.state);
process.exit(0);
