// The TypeScript half of python/tests/conformance/test_languages.py.
import { Hive } from "hive-orchestration";

const app = new Hive("languages", { slots: 2 });
const pythonEcho = app.task("python_echo", { prefix: false });
app.task("typescript_echo", { prefix: false }, (payload) => payload);
app.workflow("typescript_flow", { prefix: false }, async (payload, ctx) => {
  const first = await ctx.call(pythonEcho, payload);
  await ctx.signal("go");
  const bytes = await ctx.call(pythonEcho, await ctx.call(pythonEcho, Uint8Array.of(255, 0)));
  return [first, bytes.toString("hex")];
});

await app.run();
