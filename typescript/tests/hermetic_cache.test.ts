// A cached handler's closure counts, and it cannot read what its key leaves out.
import { Socket } from "node:net";
import { Client, getClient, type Schema, type StepOptions, TaskError } from "hive-orchestration";
import { expect, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { appNamed, task } from "./declared.js";
import { test } from "./run_length.js";
import { newApp, sharedNode, work } from "./scene.js";

const { client, warnings } = await sharedNode();
const app = appNamed("lab");
const holding = (value: unknown) => () => String(value);

class Scale {
  readonly #factor: number;

  constructor(factor: number) {
    this.#factor = factor;
  }

  apply(): number {
    return this.#factor;
  }
}

function policyOf(handler: (input: undefined) => unknown, cache: StepOptions["cache"] = true) {
  const plan = app.plan("plan");
  plan.call(task("work", handler), undefined, { cache });
  return plan.document().steps?.[0]?.task?.cache;
}

test("the values that a handler holds count", () => {
  const makers: ((n: number) => () => unknown)[] = [
    holding,
    (n) => (factor = n) => factor,
    (n) => Scale.prototype.apply.bind(new Scale(n)),
    (n) => holding(holding(n)),
    (n) => holding(task("inner", holding(n))),
    (n) => holding(task("inner", { priority: n }, holding(0))),
    (n) => holding(client.handle(`task-${n}`)),
    (n) => holding({ in: [new Map([["a", new Set([n])]])] }),
    (n) => holding(new Date(n)),
    (n) => holding(new RegExp(`${n}`)),
    (n) => holding(new URL(`file:///${n}`)),
    (n) => holding(Buffer.from([n])),
    (n) => {
      const cycle: unknown[] = [n];
      cycle.push(cycle);
      return () => [...cycle];
    },
  ];
  for (const make of makers) {
    expect(policyOf(make(2)), String(make)).toEqual(policyOf(make(2)));
    expect(policyOf(make(2)), String(make)).not.toEqual(policyOf(make(3)));
  }
});

test("the package's own code does not count", () => {
  const values = [app, client, client.files, client.handle("task-1"), task("inner"), TaskError, getClient];
  const policies = () => values.map((value) => policyOf(holding(value)));
  const before = policies();
  const { toString: sourceOf } = Function.prototype;
  const upgrade = vi.spyOn(Function.prototype, "toString").mockImplementation(function (this: object) {
    const source = sourceOf.call(this);
    return source === sourceOf.call(holding(0)) || source.includes("[native code]") ? source : `${source} // changed`;
  });
  onTestFinished(() => upgrade.mockRestore());
  expect(policies()).toEqual(before);
});

test("the state of an app or a client does not count, but that of a namesake class does", async () => {
  const running = newApp({}, "lab");
  running.task("other", () => {});
  await running.start();
  expect(policyOf(holding(running))).toEqual(policyOf(holding(app)));
  expect(policyOf(holding(new Client({ url: "http://127.0.0.1:1" })))).toEqual(policyOf(holding(client)));
  class Worker extends Scale {}
  expect(policyOf(holding(new Worker(2)))).not.toEqual(policyOf(holding(new Worker(3))));
});

const settings = { limit: 0, unused: new WeakMap() };
const readLimit = () => settings.limit;

test("a module's values count through helpers, but only the members that they name", () => {
  const handler = () => z.number().parse(readLimit());
  const before = policyOf(handler);
  handler();
  expect(policyOf(handler)).toEqual(before);
  settings.limit++;
  expect(policyOf(handler)).not.toEqual(before);
});

test("a value that cannot be read needs a version", () => {
  for (const value of [{ socket: new Socket() }, Promise.resolve(1), new WeakMap(), new Intl.NumberFormat("de")]) {
    expect(() => policyOf(holding(value))).toThrow(/whose state cannot be read \(in value\).*cache.version/);
  }
});

test("a schema that rewrites itself on use is refused, but a helper that builds it counts", () => {
  let limit = 2;
  const row = () => z.object({ size: z.number().max(limit) });
  expect(() => policyOf(holding(row()))).toThrow(/inside the handler or a helper/);
  const handler = () => row().parse({ size: 1 });
  const before = policyOf(handler);
  handler();
  expect(policyOf(handler)).toEqual(before);
  limit++;
  expect(policyOf(handler)).not.toEqual(before);
});

test("a closure beyond the limits needs a version", () => {
  const large = holding(new Array(100_000).fill(0));
  expect(() => policyOf(large)).toThrow(/more than 100000 values.*cache.version/);
  expect(policyOf(large, { version: "1" })?.version).toBe("1");
});

test("a result is stored only for the closure that made it", async () => {
  let factor = 0;
  const scale = task("scale", (number: number) => number * factor);
  await work([scale]);
  const run = async (submitted: number, inWorker: number) => {
    const plan = app.plan("scale", { result: "steps.scale.json" });
    factor = submitted;
    plan.call(scale, 10, { cache: true });
    factor = inWorker;
    return (await client.submitPlan(plan)).result();
  };
  expect([await run(2, 2), await run(2, 5), await run(3, 4), await run(3, 3)]).toEqual([20, 20, 40, 30]);
  expect(warnings.filter((text) => text.includes("a result of scale is not cached"))).toHaveLength(1);
  expect(warnings.filter((text) => /^plan .*"scale".*old and new code/.test(text))).toHaveLength(1);
});

test("an input schema counts like a value that the handler names", async () => {
  let factor = 1;
  const input: Schema<number, number> = {
    "~standard": { validate: (sent) => ({ value: Number(sent) * factor }) },
  };
  const parsed = task("parsed", { input }, (number, ctx) => [number, ctx.taskId]);
  await work([parsed]);
  const run = async () => {
    const plan = app.plan("parsed", { result: "steps.parsed.json" });
    plan.call(parsed, 10, { cache: true });
    return (await client.submitPlan(plan)).result();
  };
  expect(await run()).toEqual(await run());
  const ofCaller = policyOf(holding(parsed));
  factor = 2;
  expect(await run()).toEqual([20, expect.any(String)]);
  expect(policyOf(holding(parsed))).not.toEqual(ofCaller);
});

test("an input schema that cannot be read needs a version", () => {
  const pad = task("pad", { input: z.object({ width: z.number().default(2) }) }, ({ width }) => width);
  expect(() => app.plan("pad").call(pad, {}, { cache: true })).toThrow(/in the input schema.*cache.version/);
  expect(app.plan("pad").call(pad, {}, { cache: { version: "1" } }).name).toBe("pad");
});

test("a handler gets its position only if that counts", async () => {
  const visible = task("visible", (name: string, ctx) => name + ctx.itemIndex);
  const hidden = task("hidden", (name: string, ctx) => {
    try {
      return String(Reflect.get(ctx, name));
    } catch (error) {
      return String(error);
    }
  });
  await work([visible, hidden]);
  const run = async (target: typeof visible, ...items: string[]) => {
    const plan = app.plan("positions", { result: "steps.each.results.map(one, one.json)" });
    plan.map(target, items, { name: "each", cache: true });
    return (await client.submitPlan(plan)).result();
  };
  expect(await run(visible, "a", "b")).toEqual(["a0", "b1"]);
  expect(await run(visible, "b", "a")).toEqual(["b0", "a1"]);
  for (const name of ["itemIndex", "itemCount", "stepName"])
    expect(String(await run(hidden, name))).toContain(`TaskError: ctx.${name} is not in the cache key`);
});
