// One step opens a server with ctx.abortSignal, and the next is canceled. Prints what the cleanup finds, and what is
// left at the end. The argument is "task" or "workflow".
import { once } from "node:events";
import { createServer } from "node:net";

const hive = await import(process.env.PACKAGE);
const kind = process.argv[2];
const server = createServer();

const preview = (kind === "workflow" ? hive.workflow : hive.task)("preview", async (_, ctx) => {
  const cleanUp = () =>
    ctx.step("clean up", () => console.log(`listening=${server.listening} aborted=${ctx.abortSignal.aborted}`));
  await ctx.step("open", () => once(server.listen({ host: "127.0.0.1", port: 0, signal: ctx.abortSignal }), "listening"));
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
console.log(`${(await run.ended()).status.state} listening=${server.listening}`);
process.exit(0);
