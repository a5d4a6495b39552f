// Programs for release 1.1.0 may use the names that contexts and handles have gained since.
import type { Api, Context, FileRef, Handle, Started, TaskOptions } from "hive-orchestration";
import { Client, PlanBuilder, task, workflow } from "hive-orchestration";
import { expect, test, vi } from "vitest";

/** The accessors of an object that cannot be assigned. */
function readOnlyNames(value: object | null): string[] {
  if (value === null) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(value)).filter(([, { get, set }]) => get && !set);
  return [...own.map(([name]) => name), ...readOnlyNames(Object.getPrototypeOf(value))].sort();
}

const client = new Client({ url: "http://127.0.0.1:1", token: "" }); // it sends nothing

test("only the getters of release 1.1.0 lack a setter", async () => {
  const released = `abortSignal attempt files folder inputs item itemCount itemIndex labels resources stepKey stepName
    taskId taskType timeLeft title traceParent`;
  const look = task("look", (_, ctx) => [ctx, ctx.start(ctx.sleep("nap", 0))].map(readOnlyNames));
  expect(await look.invoke()).toEqual([released.split(/\s+/), []]);
  expect([client.handle("task-1"), client, look].map(readOnlyNames)).toEqual([["client"], [], []]);
});

test("a context keeps a program's own values, and a spread copies only those", async () => {
  const own = { shouldRestart: 1, isLastAttempt: 2, request: 3, publish: 4, emit: 5, shield: 6, batch: 7, serve: 8 };
  const assign = task("assign", async (_, ctx) => {
    Object.assign(ctx, own);
    await ctx.all([ctx.step("work", () => 0), ctx.sleep("nap", 0), ctx.signal("go")]);
    return { ...ctx } as object;
  });
  expect(await assign.invoke(undefined, { signals: { go: [1] } })).toEqual(own);
  expect({ ...Object.assign(client.handle("task-1"), { address: 1 }) }).toEqual({ id: "task-1", address: 1 });
});

test("batch and serve do not use a program's own values, and handlers see them", async () => {
  const own = { request: "mine", publish: "mine", shouldRestart: true };
  const entity = workflow("entity", async ({ state }: { state?: unknown[] }, ctx) => {
    Object.assign(ctx, own);
    const values = await ctx.batch("edit", { maxWait: "1s", timeout: "1s" });
    return ctx.serve(state ?? values, { go: (list, _, given) => list.push(given.request) }, { idle: "1h" });
  });
  expect(await entity.invoke({}, { signals: { edit: [1] }, requests: [["go"]] })).toEqual([1, "mine"]);
});

test("hand-written mocks still compile", async () => {
  const step: Context["step"] = async (_name, run, _retry?: { maxAttempts?: number }) => (await run()) as never;
  const ctx = { taskId: "task-1", step } as Context;
  const started = { result: async () => 2 } as Started<number>;
  const handle = { id: "task-1", result: async () => 3, address: "mine" } as Handle<number> & { address: string };
  expect([await ctx.step("one", () => 1), await started.result(), handle.address]).toEqual([1, 2, "mine"]);
});

test("a typed mock needs only the fields of release 1.2.0", async () => {
  const entry: Api.JournalEntry = {
    key: { kind: "approval", name: "pay", count: 1 },
    number: 0,
    tries: 0,
    attempt: 0,
    approvers: [],
    is_detached: false,
    is_plan: false,
    is_copied: false,
    position: 0,
    is_marker: false,
    is_inserted: false,
    is_shielded: false,
    is_rejected: false,
    is_withdrawing: false,
    is_request: false,
  };
  const run = client.handle("task-1");
  vi.spyOn(run, "waitUntilAsked").mockResolvedValue(entry);
  expect(await run.waitUntilAsked()).toBe(entry);
});

test("the option files can be read and extended as in release 1.2.0, and written as in 1.3.0", () => {
  const withModel = (options: TaskOptions): TaskOptions => {
    const files = options.files ?? {};
    files["model.bin"] = "model";
    return { ...options, files };
  };
  const byPath = ({ files = {} }: TaskOptions): Record<string, FileRef | string> => files;
  const sizes = ({ files = {} }: TaskOptions): (number | undefined)[] =>
    Object.values(files).map((file) => (typeof file === "string" ? 0 : file.bytes));
  expect([byPath(withModel({})), sizes(withModel({}))]).toEqual([{ "model.bin": "model" }, [0]]);

  const forms: TaskOptions[] = [{ files: ["reads"] }, { files: { ref: { external: "/ref", fingerprint: "content" } } }];
  const plan = new PlanBuilder("align");
  for (const options of forms) plan.call("process", {}, options);
  expect(plan.document().steps?.flatMap((step) => step.task?.input_files)).toEqual([
    { keeps_name: true, source: "reads" },
    { path: "ref", external: "/ref", fingerprint: "content" },
  ]);
  // @ts-expect-error
  expect(() => plan.call("process", {}, { files: { ref: 1 } })).toThrow();
});
