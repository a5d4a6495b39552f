// A call replaces only what it names. python/tests/test_merged_options.py has the same cases.
import { once } from "node:events";
import { type Api, type Handle, outbox } from "hive-orchestration";
import { expect, test } from "vitest";
import { newPlan } from "./declared.js";
import { collect, gate, newApp, sharedNode } from "./scene.js";

const { client } = await sharedNode();
const specOf = async (handle: Handle | Promise<Handle>) => (await (await handle).get()).spec;
const [BY_PATH, BY_NAME] = [{ genome: `\${{ params.genome }}` }, [`\${{ params.reads }}`]];

type Case = [name: string, declared: unknown, given: unknown, merged: unknown];

test.each<Case>([
  ["queue", "mail", "bulk", "bulk"],
  ["resources", { gpus: 1, cpus: 2 }, { cpus: 8 }, { gpus: 1, cpus: 8 }],
  ["resources", { gpus: 1 }, undefined, { gpus: 1 }],
  ["resourceVariants", [{ gpus: 1 }], [{ cpus: 8 }], [{ cpus: 8 }]],
  ...["labels", "workerSelector", "prefer", "outputs"].map(
    (name): Case => [name, { a: "1", b: "1" }, { b: "2" }, { a: "1", b: "2" }],
  ),
  ["labels", { a: "1" }, { a: undefined }, { a: "1" }],
  ["requiredCapabilities", ["a", "b"], ["b", "c"], ["a", "b", "c"]],
  ["limits", ["db", "api:all"], ["api:a", "api:b"], ["db", "api:a", "api:b"]],
  ["limits", ["db"], [], ["db"]],
  ["files", BY_PATH, [], BY_PATH],
  ["files", BY_NAME, {}, BY_NAME],
  ["files", {}, BY_NAME, BY_NAME],
  ["unique", { lasting: "always" }, "7", { key: "7", lasting: "always" }],
  ["unique", { lasting: "always" }, { key: "7" }, { key: "7", lasting: "always" }],
  ["unique", "7", { lasting: "always" }, { key: "7", lasting: "always" }],
])("a call keeps the entries that it does not name: %s %j %j", (name, declared, given, merged) => {
  const sent = (config: object, value: unknown) => {
    const plan = newPlan("day");
    plan.call(newApp({}, "shop").task<number>("echo", config), 1, { [name]: value });
    return plan.document();
  };
  expect(sent({ [name]: declared }, given)).toEqual(sent({}, merged));
});

test.each([
  [BY_PATH, BY_NAME, "an object"],
  [BY_NAME, BY_PATH, "an array"],
])("a call cannot mix a list and a mapping: %j %j", (declared, files, form) => {
  const plan = newPlan("day");
  const echo = newApp().task<number>("echo", { files: declared });
  expect(() => plan.call(echo, 1, { files })).toThrow(`files: must be ${form}`);
});

test("a call replaces an amount in the declared variants", async () => {
  const train = newApp().task<number>("train", { resourceVariants: [{ gpus: 1 }, { cpus: 1 }] });
  const spec = await specOf(train.submit(1, { resources: { cpus: 8 } }));
  expect(spec?.resource_variants?.map((one) => one.resources)).toEqual([{ gpus: "1" }, { cpus: "8" }]);
});

test("every way to call merges the options", async () => {
  const app = newApp();
  const declared = { limits: ["db"], resources: { gpus: 1 }, requiredCapabilities: ["cuda"] };
  const options = { limits: ["api"], resources: { cpus: 2 }, requiredCapabilities: ["ssd"] };
  const train = app.workflow<number>("train", declared);
  await app.workflow("parent", (_, ctx) => ctx.call(train, 1, options)).submit();
  await app.start();
  const children = () => collect(client.listTasks({ type: train.type }));
  await expect.poll(children).toHaveLength(1);
  await client.setSchedule("merged", { cron: "@yearly" }, { task: train, input: 1, options });
  const plan = app.plan("day");
  plan.call(train, 1, options);
  plan.map(train, [1], options);
  const specs: (Api.TaskSpec | undefined)[] = [
    await specOf(client.handle((await children())[0]?.id as string)),
    await specOf(train.submit(1, options)),
    await specOf(train.submitArray([1], options)),
    await specOf(train.keyed("7", 1, options).signal("go")),
    await specOf((await client.triggerSchedule("merged"))[0] as Handle),
    ...(plan.document().steps ?? []).map((step) => step.task),
  ];
  const query = async (_: unknown, values: string[]) => {
    const body = JSON.parse(values[1] as string);
    const { task_id } = await client.request<Api.TaskResultItem>("POST", "/tasks", { body });
    specs.push(await specOf(client.handle(task_id as string)));
    return { rows: [] };
  };
  await outbox.submit({ query } as never, train, 1, options);
  expect(specs).toHaveLength(8);
  for (const spec of specs) {
    expect(spec?.limits?.map(({ name }) => name).sort()).toEqual(["api", "db"]);
    expect(spec).toMatchObject({ resources: { gpus: "1", cpus: "2" }, required_capabilities: ["cuda", "ssd"] });
  }
});

test("merged limits hold in a retry until a cancel", async () => {
  const [app, retried] = [newApp({ slots: 4 }), gate()];
  const echo = app.task("echo", (text: string) => text);
  const hold = app.task("hold", { limits: ["disk"], backoff: "1ms" }, async (_: number, ctx) => {
    if (ctx.attempt === 1) throw new Error("once more");
    retried.open();
    await once(ctx.abortSignal, "abort");
  });
  for (const name of ["disk", "mail"]) await client.setLimit(name, { maxRunning: 1 });
  await app.start();
  const holder = await hold.submit(1, { limits: ["mail:a"] });
  await retried.opened;
  const waiters = await Promise.all(["disk", "mail:a"].map((limit) => echo.submit(limit, { limits: [limit] })));
  await echo.run("overtakes", { limits: ["mail:b"] });
  const attempts = await Promise.all(waiters.map(async (one) => (await one.get()).status.attempt));
  await holder.cancel();
  expect(attempts).toEqual([0, 0]);
  expect(await Promise.all(waiters.map((one) => one.result()))).toEqual(["disk", "mail:a"]);
});
