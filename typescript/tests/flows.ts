// Runs many durable functions on one worker, because a worker takes longer to start than most of them to run.
import { type Context, type Handle, type TaskContext, TaskError, Worker } from "hive-orchestration";
import { afterAll, beforeAll, onTestFinished, vi } from "vitest";
import { task, workflow } from "./declared.js";

type Code = (ctx: Context) => unknown;

export const echo = task("echo", (value: unknown) => value);
export const refuse = task("refuse", () => {
  throw new TaskError("refused", { isRetryable: false });
});
export const listener = workflow("listener", (_, ctx) => ctx.signal("word"));

export interface Run extends Handle {
  /** Replaces the code, as a deployment does. */
  deploy(code: Code): void;
}

/** A worker for the enclosing suite. Returns a function that starts a workflow with these options and this code. */
export function flows(replayAlways = false) {
  const codes: Code[] = [];
  const handler = (index: number, ctx: Context) => codes[index]?.(ctx);
  const backoff = "1ms";
  const types = {
    workflow: workflow("workflow", { backoff }, handler),
    lenient: workflow("lenient", { backoff, onChange: "fail" }, handler),
  };
  const tasks = [...Object.values(types), echo, refuse, listener];
  const worker = new Worker({ tasks, slots: 16, grace: "1m", replayAlways });
  beforeAll(async () => void (await worker.start()));
  afterAll(() => worker.stop());
  return async (code: Code, type: keyof typeof types = "workflow"): Promise<Run> => {
    const index = codes.push(code) - 1;
    const deploy = (newer: Code) => {
      codes[index] = newer;
    };
    return Object.assign(await types[type].submit(index), { deploy });
  };
}

/** The journal without the records of undo blocks, as `name outcome`. */
export async function outcomes(handle: Handle): Promise<string[]> {
  const entries = (await handle.journal()).filter(({ key }) => !key.name.startsWith("ctx.undo:"));
  return entries.map(({ key, outcome }) => `${key.name} ${outcome ?? "open"}`);
}

/** The names of the sleeps and timeouts that are still open. */
export async function openTimers(handle: Handle): Promise<string[]> {
  const isTimer = (kind: unknown) => kind === "sleep" || kind === "timeout";
  const entries = await handle.journal();
  return entries.flatMap(({ key, outcome }) => (isTimer(key.kind) && !outcome ? [key.name ?? ""] : []));
}

/** A step's body that ends only when it is interrupted. */
export function hang(ctx: TaskContext, onBegin = () => {}): () => Promise<never> {
  return () =>
    new Promise((_, reject) => {
      const signal = ctx.abortSignal;
      signal.addEventListener("abort", () => reject(signal.reason));
      onBegin();
    });
}

/** Until the end of the test, skips the rest of the minute in which a step that has timed out can still succeed. */
export function skipLateMinute(): void {
  const { setTimeout } = globalThis;
  const skipping = (run: () => void, ms: number, ...args: []) => setTimeout(run, ms === 55_000 ? 0 : ms, ...args);
  vi.stubGlobal("setTimeout", skipping);
  onTestFinished(() => void vi.unstubAllGlobals());
}

export function nameOf(error: unknown): string {
  return (error as Error).name;
}

/** Fails for good, as a declined card does. */
export function decline(): never {
  throw new TaskError("declined", { isRetryable: false });
}
