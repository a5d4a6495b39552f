// Cached functions, named items, globs and large folders.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { FileRef, PlanBuilder, StepOptions, TaskContext, TaskRef } from "hive-orchestration";
import { expect, onTestFinished, vi } from "vitest";
import { childOf } from "../src/durable/api/children.js";
import { fingerprintOf } from "../src/durable/digests.js";
import { findMatches } from "../src/files/globs.js";
import { listChosen } from "../src/files/listing.js";
import { checkInputs } from "../src/worker/data_stamps.js";
import { amountOf } from "../src/worker/held_shares.js";
import { newPlan, task, workflow } from "./declared.js";
import { longTest, test } from "./run_length.js";
import { collect, newApp, sharedNode, temporaryFolder, work } from "./scene.js";

const { server, client, warnings } = await sharedNode();
const template = (expression: string) => `\${{ ${expression} }}`;

function planOf(target: TaskRef<number, number>, cache: StepOptions["cache"] = true): PlanBuilder {
  const plan = newPlan("scale");
  plan.call(target, 10, { name: "scale", cache });
  return plan;
}

async function run(target: TaskRef<number, number>): Promise<string> {
  const step = await (await client.submitPlan(planOf(target))).step("scale");
  return `${await step.result()} ${(await step.get()).status.reason === "cached" ? "hit" : "run"}`;
}

const [double, triple] = [task("plain", (x: number) => x * 2), task("plain", (x: number) => x * 3)];

test.each([
  ["task", double, triple],
  [
    "workflow",
    workflow("durable", (x: number, ctx) => ctx.step("x", () => x * 2)),
    workflow("durable", (x: number, ctx) => ctx.step("x", () => x * 3)),
  ],
])("an edited %s runs again, and an outdated worker stores nothing", async (_, old, edited) => {
  const outdated = await work([old], { replayAlways: true });
  expect([await run(old), await run(old), await run(edited)]).toEqual(["20 run", "20 hit", "20 run"]);
  await outdated.stop();
  await work([edited]);
  expect([await run(edited), await run(edited), await run(old)]).toEqual(["30 run", "30 hit", "20 hit"]);
});

test("a handler without source gives one warning, and a variable that a handler names is in its key", () => {
  const warn = vi.spyOn(console, "warn").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const declared = task<number, number>("declared");
  const indexed = task("indexed", (_: number, ctx) => ctx.itemIndex);
  const cache = { version: "1", vary: ["HIVE_ITEM_INDEX"] } as const;
  for (const target of [declared, indexed])
    expect(planOf(target, cache).document().steps?.[0]?.task?.cache).toEqual(cache);
  expect(planOf(indexed).document().steps?.[0]?.task?.cache?.vary).toEqual(cache.vary);
  expect(warn).not.toHaveBeenCalled();
  for (const _ of [1, 2]) planOf(declared);
  expect(warn.mock.calls.flat()).toEqual([expect.stringContaining("declared cannot be read")]);
});

const needsOf = (ctx: TaskContext) => Object.keys(ctx.inputs);
const delegate = task("delegate", (_: number, ctx) => needsOf(ctx));

test.each<[string, TaskRef<number, unknown>, StepOptions["cache"], unknown[], number]>([
  ["reads the list", task("count", (_: number, ctx) => (ctx.inputs.scan as number[]).length), true, [2, 2], 0],
  ["passes its context on", delegate, true, [["scan"], ["scan"]], 0],
  ["is declared itemOnly", delegate, { itemOnly: true }, [[], []], 1],
  ["takes no context", task("negate", (x: number) => -x), true, [-1, -2], 1],
  ["has a version", task("square", (x: number) => x * x), { version: "1" }, [1, 4], 1],
  ["takes members apart", task("apart", (x: number, { attempt }) => x + attempt), true, [2, 3], 1],
  ["has itemOnly false", task("whole", (x: number) => x), { itemOnly: false }, [1, 2], 0],
  ["uses only other members", task("attempt", (x: number, ctx) => x + ctx.attempt), true, [2, 3], 1],
])("a new first item gets the right hits if the handler %s", async (_, target, cache, results, hits) => {
  const scan = task("scan", (items: number[]) => items);
  const worker = await work([scan, target]);
  const run = async (items: number[]) => {
    const plan = newPlan("items");
    plan.map(target, plan.call(scan, items), { name: "each", cache });
    const submitted = await client.submitPlan(plan);
    const values = await submitted.result({ step: "each" });
    return [values, (await (await submitted.step("each")).get()).items?.cached];
  };
  await run([2]);
  expect(await run([1, 2])).toEqual([results, hits]);
  expect(await run([1, 2])).toEqual([results, 2]);
  await worker.stop();
});

test("items whose stub hides that they read the list get it, and are not cached", async () => {
  const scan = task("scan", (items: number[]) => items);
  const real = task("unseen", (_: number, ctx) => (ctx.inputs.scan as number[]).length);
  const stub = task("unseen", (x: number) => x);
  const worker = await work([scan, real]);
  const run = async (items: number[]) => {
    const plan = newPlan("items");
    plan.map(stub, plan.call(scan, items), { name: "each", cache: { version: "1" } });
    return (await client.submitPlan(plan)).result({ step: "each" });
  };
  expect([await run([2]), await run([1, 2])]).toEqual([[1], [2, 2]]);
  await worker.stop();
});

test("a cached step runs again after an uncached handler that hands over no file, edited or not", async () => {
  const shared = [""];
  const read = task("read", () => shared[0]);
  const old = task("write", () => shared.fill("v1").length);
  const edited = task("write", () => shared.fill("v2").length);
  const seen = [];
  for (const write of [old, edited, edited]) {
    const plan = newPlan("shared");
    plan.call(read, undefined, { needs: ["plain"], cache: true });
    plan.call(double, plan.call(write, undefined));
    const worker = await work([write, double, read]);
    const step = await (await client.submitPlan(plan)).step("read");
    seen.push(`${await step.result()} ${(await step.get()).status.reason === "cached"}`);
    await worker.stop();
  }
  expect(seen).toEqual(["v1 false", "v2 false", "v2 false"]);
});

test("handlers that declare outputs or list the items stay out of later keys", () => {
  const plan = newPlan("apart");
  const list = task("list", () => [1]);
  const needs = [plan.call(double, 1, { outputs: { out: "out" } })];
  plan.map(double, plan.call(list, undefined), { needs, cache: true });
  const own = planOf(double).document().steps?.[0]?.task?.cache?.source_hash;
  expect(plan.document().steps?.[2]?.task?.cache?.source_hash).toBe(`unread:${own}`);
});

test("a version that a Python stub declares is cached", async () => {
  await work([task("stubbed", () => 1)]);
  const plan = newPlan("stubbed");
  plan.add({ name: "a", task: { type: "stubbed", cache: { version: "1", source_hash: "declared" } } });
  await (await client.submitPlan(plan)).result();
  expect((await client.forecastPlan(plan)).steps[0]?.outcome).toBe("cached");
});

test("a cache outside a plan names the remedy", async () => {
  await expect(async () => double.submit(1, { cache: true } as object)).rejects.toThrow("plan.call(");
});

test("editing a step's handler does not change the workflow that calls its plan", () => {
  const children = [double, triple].map((target) => childOf(planOf(target).document(), { result: false }));
  const [old, edited] = children.map(({ args }) => fingerprintOf(args));
  expect(edited).toBe(old);
});

test("items keep their names, records and files, and only a new one runs", async () => {
  const align = task("align", ({ id }: { id: string }, ctx) => {
    for (const end of [".bam", "-1.log"]) writeFileSync(join(ctx.folder, id + end), id.toUpperCase());
    return id.length;
  });
  const describe = task("describe", (reads: number, { item, folder }) =>
    [JSON.stringify(item), reads, readFileSync(join(folder, "bam")), readdirSync(join(folder, "logs"))].join(" "),
  );
  const pair = task("pair", ({ reads, text }: { reads: number; text: string }) => `${reads}: ${text}`);
  const pipeline = (...ids: string[]) => {
    const plan = newPlan("samples");
    const outputs = { bam: `${template("item.id")}.bam`, logs: { glob: `${template("item.id")}*.log` } };
    const samples = ids.map((id) => ({ id }));
    const reads = plan.map(align, samples, { nameBy: "id", outputs, cache: true });
    const files = { bam: template("steps.align.item.files.bam"), logs: template("steps.align.item.files.logs") };
    plan.mapItemsOf(pair, { reads, text: plan.mapItemsOf(describe, reads, { files, cache: true }) }, { cache: true });
    // @ts-expect-error: one item is no array
    expect(() => plan.mapItemsOf(describe, reads.get(0))).toThrow("must be a whole array step");
    return plan;
  };
  await work([align, describe, pair]);
  const first = await client.submitPlan(pipeline("b[1]"));
  expect(await first.result({ step: "pair" })).toEqual(['4: {"id":"b[1]"} 4 B[1] b[1]-1.log']);
  const longer = pipeline("a", "b[1]");
  expect((await client.forecastPlan(longer)).steps[0]).toMatchObject({ outcome: "run", items: 2, items_cached: 1 });
  const last = await (await client.submitPlan(longer)).step("pair");
  await last.result();
  expect((await last.get()).items).toMatchObject({ completed: 2, cached: 1 });
  expect((await collect(client.listTasks({ array_id: last.id }))).map((one) => one.item_name)).toEqual(["a", "b[1]"]);
});

test("a rerun takes other parameters, and can keep its approvals", async () => {
  await work([double]);
  const ship = `{name: ship, needs: ok, type: plain, payload: "${template("params.v")}"}`;
  const ok = "{name: ok, wait: {approval: {prompt: Ship}}}";
  const text = `{params: {v: {default: 1}}, steps: [${ok}, ${ship}]}`;
  const first = await client.submitPlanFile({ name: "ship.yaml", text });
  await expect.poll(() => first.approve("ok")).toBeUndefined();
  expect(await first.result({ step: "ship" })).toBe(2);
  expect(await (await first.rerun({ params: { v: 4 }, keepApprovals: true })).result({ step: "ship" })).toBe(8);
});

test("all input files have the same time", async () => {
  const make = task("pair", { outputs: { o: "o" } }, (text: string, { folder }) => {
    mkdirSync(join(folder, "o"));
    writeFileSync(join(folder, "o/x.bai"), text);
    writeFileSync(join(folder, "o/x.bam"), text.repeat(1_000_000));
  });
  const times = task("times", (paths: string[], { folder }) => {
    return new Set(paths.map((path) => statSync(join(folder, path)).mtimeMs)).size;
  });
  await work([make, times]);
  const plan = newPlan("times");
  const both = template("steps.pair.files.o");
  const options = { needs: [plan.call(make, "x")], files: { a: both, b: both } };
  const step = plan.call(times, ["a/x.bai", "a/x.bam", "b/x.bam"], options);
  expect(await (await client.submitPlan(plan)).result({ step })).toBe(1);
});

longTest("a folder that has parts can be listed, read and staged", async () => {
  const make = task("make", { outputs: { o: "o" } }, (text: string, { folder }) => {
    mkdirSync(join(folder, "o"));
    for (let index = 0; index < 5000; index++) mkdirSync(join(folder, `o/${index}`));
    writeFileSync(join(folder, "o/text"), text);
    symlinkSync("text", join(folder, "o/link"));
  });
  const read = task("read", async (all: FileRef, { files, folder }) => {
    const entries = await files.list(all);
    const pathsOf = (wanted: string) => entries.flatMap(({ kind, path = "" }) => (kind === wanted ? [path] : []));
    const texts = await Promise.all(pathsOf("file").map((path) => files.read(all, path)));
    return [entries.length, ...texts, ...pathsOf("link").map((path) => readFileSync(join(folder, "all", path)))].join();
  });
  await work([make, read]);
  const plan = newPlan("large");
  const all = template("steps.make.files.o");
  const step = plan.call("read", all, { needs: [plan.map(make, ["x", "y"])], files: { all } });
  expect(await (await client.submitPlan(plan)).result({ step })).toBe("10004,x,y,x,y");
}, 120_000);

test.each([
  ["*.txt", "a.txt link.txt 😀.txt"],
  ["[!a].txt", "😀.txt"],
  [".*", ".hidden/c.txt"],
  ["out/**", "b.txt deep/c.txt empty"],
  ["**/**/[b-c].txt", "out/b.txt out/deep/c.txt"],
  ["*/b.txt", "linked/b.txt out/b.txt"],
  ["[[]x]/*", "d"],
  ["?*[]-]/d*", "[x]/d"],
  ["in/*", ""],
  ["in/*/*", ""],
  ["in/link/*", ""],
  ["a.txt/*", ""],
])("the glob %s lists its matches", async (pattern, expected) => {
  const folder = temporaryFolder();
  for (const name of ["a.txt", "😀.txt", ".hidden/c.txt", "out/b.txt", "out/deep/c.txt", "in/b.txt", "[x]/d"]) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), "");
  }
  mkdirSync(join(folder, "out/empty"));
  symlinkSync("a.txt", join(folder, "link.txt"));
  symlinkSync(".", join(folder, "in/link"));
  symlinkSync("out", join(folder, "linked"));
  const { base, paths } = findMatches(folder, pattern, ["in", "in/b.txt", "in/link"]);
  const found = (await listChosen(base, paths)).flatMap(({ kind, path }) => (kind === "link" ? [] : [path]));
  expect(found.sort().join(" ")).toBe(expected);
});

test("a pool's size can have any unit", () => {
  const amounts = [1024, 2 ** 20, 2 ** 30, 1e9, 0.5].map((amount) => BigInt(amount * 10_000));
  expect(["1K", "1Mi", "1GiB", "1GB", "500m"].map(amountOf)).toEqual(amounts);
});

test("a worker warns once that it cannot enforce memory", async () => {
  await work([double], { resources: { memory: "1G" } });
  for (const x of [1, 2]) await double.run(x, { resources: { memory: "1Mi" } });
  expect(warnings.filter((text) => text.startsWith("the worker cannot enforce memory"))).toHaveLength(1);
});

test("a worker warns once that it cannot hide GPUs", async () => {
  await work([double], { resources: { cpus: 1 } });
  for (const x of [1, 2]) await double.run(x, { resources: { gpus: 0 } });
  expect(warnings.filter((text) => text.startsWith("the worker cannot hide GPUs"))).toHaveLength(1);
});

/** Runs hive-worker until the end of the test. */
function startCommandWorker(): void {
  const { clients } = JSON.parse(readFileSync(join(server.folder, "data", "ports.json"), "utf8"));
  const env = { PATH: process.env.PATH, HIVE_ENDPOINT: `127.0.0.1:${clients}`, TMPDIR: temporaryFolder() };
  const worker = spawn(join(dirname(process.env.HIVED ?? ""), "hive-worker"), { env, stdio: "ignore" });
  const exited = once(worker, "exit");
  onTestFinished(async () => {
    worker.kill();
    await exited;
  });
}

test("an app's plan runs a sub-plan for each group, with external inputs and lists of files", async () => {
  startCommandWorker();
  const [app, folder] = [newApp(), temporaryFolder()];
  for (const name of ["a1", "a2", "b1", "ref"]) writeFileSync(join(folder, name), name);
  const template = (expression: string) => `\${{ ${expression} }}`;
  const inner = app.plan("sample", { parameters: [{ name: "reads" }] });
  const merge = { name: "merge", cache: true, files: [template("params.reads")], outputs: { all: "all" } };
  inner.call("process", { argv: ["bash", "-c", "cat [ab]? > all"] }, merge);
  const files = { all: template("steps.merge.files.all"), ref: { external: join(folder, "ref") } };
  const align = { argv: ["bash", "-c", `echo $(cat ref all) >> ${folder}/runs`] };
  inner.call("process", align, { needs: ["merge"], cache: true, files });
  const reads = { name: "reads", type: "string", external: "metadata" } as const;
  const plan = app.plan("samples", {
    parameters: [{ name: "rows", type: "list", columns: [{ name: "id", type: "string" }, reads] }],
    arguments: { rows: ["a2", "b1", "a1"].map((name) => ({ id: name[0], reads: join(folder, name) })) },
  });
  plan.add({
    name: "sample",
    sub_plan: { document: inner.document() },
    has_templates: true,
    task: {
      payload: { reads: template("item.rows.map(r, r.reads)") },
      fan_out: { items: template("params.rows"), group_by: ["id"] },
    },
  });
  await (await plan.submit()).result();
  writeFileSync(join(folder, "b1"), "new");
  await (await plan.submit()).result();
  expect(readFileSync(join(folder, "runs"), "utf8").trim().split("\n").sort()).toEqual(["refa1a2", "refb1", "refnew"]);
});

test("a cached handler is warned of a path, unless that is an external input", async () => {
  startCommandWorker();
  const [app, path] = [newApp(), join(temporaryFolder(), "data")];
  writeFileSync(path, "first");
  const read = app.task("read", (input: { path: string }) => readFileSync(input.path, "utf8"));
  await app.start();
  for (const external of ["metadata", undefined] as const) {
    const plan = app.plan("read", { parameters: [{ name: "path", type: "string", external }], arguments: { path } });
    const step = plan.call(read, { path: `\${{ params.path }}` }, { cache: true, hasTemplates: true });
    expect(await (await plan.submit()).result({ step })).toBe("first");
    expect(warnings.filter((text) => /^plan .*gets a file's path as text/.test(text))).toHaveLength(external ? 0 : 1);
  }
});

test("a handler's result is not stored if an external input has changed meanwhile", async () => {
  startCommandWorker();
  const [app, path] = [newApp(), temporaryFolder()];
  mkdirSync(join(path, "größe"));
  writeFileSync(join(path, "größe/a"), "first");
  writeFileSync(Buffer.concat([Buffer.from(`${path}/`), Buffer.of(255)]), "");
  const links = { loop: ".", again: "größe", broken: "missing" };
  for (const [name, target] of Object.entries(links)) symlinkSync(target, join(path, name));
  const edit = app.task("edit", (input: { path: string; text: string }) => {
    if (input.text) writeFileSync(join(input.path, "größe/a"), input.text);
  });
  await app.start();
  for (const text of ["", "changed"]) {
    const parameters = [{ name: "path", type: "string", external: "metadata" } as const];
    const plan = app.plan("edit", { parameters, arguments: { path } });
    plan.call(edit, { path: template("params.path"), text }, { cache: true, hasTemplates: true });
    await (await plan.submit()).result();
    expect(warnings.filter((line) => line.includes(`while the plan ran: ${path}`))).toHaveLength(text ? 1 : 0);
  }
});

test("a write that keeps size and time keeps a handler's result out of the cache", async () => {
  startCommandWorker();
  const [app, path] = [newApp(), join(temporaryFolder(), "data")];
  const write = (text: string) => {
    writeFileSync(path, text);
    utimesSync(path, 1e9, 1e9);
  };
  write("good");
  const edit = app.task("edit", (input: { path: string; text: string }) => {
    if (input.text) write(input.text);
  });
  await app.start();
  for (const text of ["", "evil"]) {
    const parameters = [{ name: "path", type: "string", external: "metadata" } as const];
    const plan = app.plan("edit", { parameters, arguments: { path } });
    plan.call(edit, { path: template("params.path"), text }, { cache: { version: "1" }, hasTemplates: true });
    await (await plan.submit()).result();
    expect(warnings.filter((line) => line.includes(`while the plan ran: ${path}`))).toHaveLength(text ? 1 : 0);
  }
});

test("an input that the worker cannot see counts as changed", async () => {
  const path = join(temporaryFolder(), "missing");
  const line = `${path}\t\t-\t-\n= 0123abcd`;
  expect(await checkInputs(`${line} guarded\n`)).toEqual({ changed_input: path });
});

test("an upload keeps its name in an app's plan", async () => {
  startCommandWorker();
  const [app, folder] = [newApp(), temporaryFolder()];
  for (const name of "abcde") writeFileSync(join(folder, name), "equal content");
  const put = (name: string) => client.files.put(join(folder, name));
  const more = app.task("more", async (file: FileRef, ctx) => [file, await ctx.files.put(join(folder, "c"))]);
  const nameOf = app.task("nameOf", (file: FileRef) => file.name);
  await app.start();
  const plan = app.plan("names", { parameters: [{ name: "given" }], arguments: { given: await put("a") } });
  const files = [template("params.given"), template("steps.more.json")];
  const step = plan.call("process", { argv: ["ls"] }, { needs: [plan.call(more, await put("b"))], files });
  const names = plan.map(nameOf, [await put("d")]);
  expect(await (await plan.submit()).result({ step })).toMatchObject({ stdout: "a\nb\nc\n" });
  const other = await plan.submit({ params: { given: await put("e") } });
  expect(await other.result({ step })).toMatchObject({ stdout: "b\nc\ne\n" });
  expect(await other.result({ step: names })).toEqual(["d"]);
  expect(Object.keys(await put("a"))).toEqual(["$file", "bytes"]);
});

test("a command waits for its background processes", async () => {
  startCommandWorker();
  const plan = newPlan("late");
  const code = "(while kill -0 $$ 2>/dev/null; do sleep 0.01; done; echo late) &";
  plan.call("process", { argv: ["sh", "-c", code] }, { name: "a" });
  expect(await (await client.submitPlan(plan)).result({ step: "a" })).toMatchObject({ stdout: "late\n" });
});
