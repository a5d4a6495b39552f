// Runs that began with the older rules of 1.4.0, or outside an app, continue in an app or say why they cannot.
// Release 1.4.0 has recorded old_journals.json. Only a journal from outside an app has `is_guarded: false`.
import { readFileSync } from "node:fs";
import type { Api, WorkflowContext } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { expect, test } from "vitest";
import { z } from "zod";
import { workflow } from "./declared.js";
import { pathOf } from "./scene.js";

/** The recorded journal, after the signal that its run waits for has come, or has been canceled. */
function woken(name: string, end: Partial<Api.JournalEntry> = { outcome: "completed", value: 1 }): Api.JournalPage {
  const page: Api.JournalPage = JSON.parse(readFileSync(pathOf("old_journals.json"), "utf8"))[name];
  const awaited = page.entries.find(({ key, outcome }) => key.kind === "signal" && !outcome);
  Object.assign(awaited ?? {}, end, { number: ++page.last_number });
  return page;
}

const flowOf = (code: (ctx: WorkflowContext) => unknown) => workflow("old", (_, ctx) => code(ctx));

test("a run that has passed a signal without a value is not parked for it", async () => {
  const flow = flowOf(async (ctx) => {
    if (!(await ctx.signal("stop", { timeout: "1h", default: false }))) await ctx.step("bill", () => {});
    return ctx.signal("end");
  });
  expect(await replay(flow, woken("signal without a value"))).toMatchObject({ isFinished: true, result: 1 });
});

test("an open undo block without a record gets the undo of the new code", async () => {
  const flow = flowOf((ctx) =>
    ctx.undo("repay", () => {}, () => ctx.step("charge", () => 1).then(() => ctx.signal("packed"))),
  );
  expect((await replay(flow, woken("undo block", { outcome: "canceled" }))).next).toEqual(["repay"]);
  expect(await replay(flow, woken("undo block"))).toMatchObject({ isFinished: true, result: 1 });
});

test("a step is matched by its digest, and a change does not repeat the arguments that were stored", async () => {
  const welcome = (greeting: string) =>
    flowOf(async (ctx) => {
      await ctx.step("mail", (text, apiKey) => text.length + apiKey.length, { args: [greeting, "hunter2"] });
      return ctx.signal("go");
    });
  expect(await replay(welcome("Helo"), woken("step with arguments"))).toMatchObject({ isFinished: true, result: 1 });
  const stored = woken("step with arguments");
  Object.assign(stored.entries[0] ?? {}, { arguments: { text: "Helo", apiKey: "***" } });
  expect(await replay(welcome("Helo"), stored)).toMatchObject({ isFinished: true, result: 1 });
  await expect(replay(welcome("Hello"), stored)).rejects.toThrow("the step mail was recorded with other arguments;");
});

test("recorded defaults stay, even one under the name of a secret", async () => {
  const input = z.object({ day: z.string().default(() => "two"), oldKey: z.string().default("old") });
  const flow = workflow("old", { input }, (given, ctx) => ctx.signal("go").then(() => given));
  expect((await replay(flow, woken("defaults"), {})).result).toEqual({ day: "one", oldKey: "old" });
});

test("a run from outside an app that has passed a signal's timeout meets a bug", async () => {
  const flow = flowOf((ctx) => ctx.signal("early", { timeout: "1ms" }).then(() => ctx.signal("go")));
  await expect(replay(flow, woken("signal's timeout"))).rejects.toMatchObject({
    code: "failed_precondition",
    message: expect.stringContaining("no signal 'early' came in time"),
  });
});

test("an entity from outside an app keeps its state", async () => {
  const seen: number[] = [];
  const flow = workflow("old", ({ state = { cents: 0 } }: { state?: { cents: number } }, ctx) =>
    ctx.serve(state, { add: (own) => void seen.push(++own.cents) }),
  );
  await replay(flow, woken("entity"), {});
  expect(seen).toEqual([1, 2]);
});
