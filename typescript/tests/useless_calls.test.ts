// A call that can have no effect gets a warning, and is refused under edition 2028.
import { expect, test } from "vitest";
import { newApp, sharedNode, work } from "./scene.js";

const { warnings } = await sharedNode();

async function startApp(edition: 2027 | 2028, queues: string[] = []) {
  const app = newApp({ edition, queues });
  const mail = app.task("mail", () => {});
  const trial = app.workflow("trial", (_, ctx) => ctx.sleep("trial", "1h"));
  await app.start();
  return { mail, trial };
}

async function uselessCalls(edition: 2027 | 2028): Promise<string[]> {
  const { mail, trial } = await startApp(edition);
  const [delayed, run] = [await mail.submit(undefined, { delay: "1h" }), await trial.submit()];
  await expect.poll(async () => (await run.get()).status.reason, { timeout: 30_000 }).toBe("suspended");
  const calls = [delayed.signal("stop"), run.move({ delay: "0s" })];
  return Promise.all(calls.map((call) => call.then(() => "accepted").catch((error) => error.code)));
}

test("a list or a pattern as a queue is refused under edition 2028, and gets a warning before", async () => {
  await expect(startApp(2028, ["def*"])).rejects.toThrow("queues: cannot be a list or a pattern");
  await startApp(2027, ["mail,default"]);
  await expect.poll(() => warnings.join("\n"), { timeout: 30_000 }).toContain('"mail,default" is one exact name');
});

test("a worker without an app has the highest edition of its functions", async () => {
  const tasks = ([2027, 2028] as const).map((edition) => newApp({ edition }).task("mail", () => {}));
  await expect(work(tasks, { queues: ["def*"] })).rejects.toThrow("queues: cannot be a list or a pattern");
});

test("a useless signal or move is refused under edition 2028, and gets a warning before", async () => {
  expect(await uselessCalls(2028)).toEqual(["failed_precondition", "failed_precondition"]);
  expect(await uselessCalls(2027)).toEqual(["accepted", "accepted"]);
  expect(warnings.join("\n")).toContain("is not a workflow");
  expect(warnings.join("\n")).toContain("cannot end a workflow's sleep");
});
