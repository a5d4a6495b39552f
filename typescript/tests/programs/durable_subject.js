// The workflows of python/tests/conformance/durable_subject.py. With CRASH_AT=N, the worker stops itself at the N-th
// line of its record. With ACCEPT_CHANGES, they accept changed arguments.
import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { Hive, StepFailed, TaskError, TaskStoppedError } from "hive-orchestration";

const workerName = process.argv[2];
const replayAlways = workerName.includes("replaying");
const app = new Hive("subject", { workerName, slots: 1, replayAlways });

/** Declares a workflow whose payload is the path of its record. */
function recording(type, run) {
  app.workflow(type, { prefix: false, onChange: process.env.ACCEPT_CHANGES ? "fail" : "strict" }, (record, ctx) => {
    const note = (what, step, value = 0) => {
      appendFileSync(record, `${what} ${ctx.taskId} ${ctx.attempt} ${step} ${value}\n`);
      const count = readFileSync(record, "utf8").split("\n").length - 1;
      if (process.env.CRASH_AT === String(count)) process.kill(process.pid, "SIGSTOP");
      return value;
    };
    const step = async (name) =>
      note("got", name, await ctx.step(name, () => note("ran", name, process.hrtime.bigint())));
    const fail = () => {
      note("at", "decline");
      throw new TaskError("no funds");
    };
    const decline = () => ctx.step("decline", fail, { maxAttempts: 2, backoff: "5ms" });
    return run(ctx, { record, note, step, decline });
  });
}

const noop = app.task("noop", { prefix: false }, (payload) => payload);

recording("journaled", async (ctx, { note, step, decline }) => {
  await step("reserve");
  await ctx.sleep("cool", "10ms");
  note("at", "cool");
  const children = await ctx.all([ctx.call(noop, 1), ctx.call(noop, 2)]);
  await step("charge");
  const go = await ctx.signal("go");
  note("at", "go");
  const winner = await ctx.first([ctx.signal("never"), ctx.sleep("race", "10ms")]);
  const isLate = await ctx.signal("late", { timeout: "10ms", default: true });
  const answer = await ctx.approval("release", { prompt: "Release?", timeout: "10ms", allowRejection: true });
  note("at", "release");
  const declined = await decline().catch((error) => error instanceof StepFailed && error.step);
  const isNew = await ctx.changed("v2");
  await step("ship");
  return [...children, go, winner.index, isLate, answer.timedOut, declined, isNew];
});

recording("undoing", async (ctx, { note, step }) => {
  await step("reserve");
  try {
    await ctx.step("hang", async () => {
      note("ran", "hang");
      await once(ctx.abortSignal, "abort");
    });
  } catch (error) {
    if (!(error instanceof TaskStoppedError)) throw error;
    note("at", "canceled");
    await ctx.shield(async () => {
      await ctx.sleep("settle", "10ms");
      await step("release");
    });
    throw error;
  }
});

recording("unhandled", (_, { decline }) => decline());

recording("restarting", async (ctx, { record, note }) => {
  const first = await ctx.signal("n");
  note("at", "n");
  if (first === 1) return ctx.restart(record);
  const answer = await ctx.approval("release");
  note("at", "release");
  return [first, await ctx.signal("n"), answer.data, answer.message, answer.approved];
});

// Each "got" line falls between a held end and the next report.
recording("chain", async (ctx, { note, step }) => {
  const links = async () => {
    for (const link of ["reserve", "charge", "ship"]) await step(link);
  };
  await ctx.undo("release", () => note("ran", "release"), links);
  return "shipped";
});

await app.run();
