// What the journal records: open undo blocks, and the arguments of steps.
import { type Handle, TaskError, type WorkflowContext } from "hive-orchestration";
import { replay } from "hive-orchestration/testing";
import { expect, vi } from "vitest";
import { BYTES_MAX, shownArguments } from "../src/durable/api/shown_arguments.js";
import { test } from "./run_length.js";
import { bugOf, newApp, reaches, sharedNode } from "./scene.js";

type Code = (ctx: WorkflowContext) => unknown;
type Deployment = { onChange?: "fail"; replayAlways?: boolean };

await sharedNode();
let shopCount = 0;

/** One app, of which each deployment replaces the worker. */
function newShop() {
  const name = `records${++shopCount}`;
  let running: { stop(): Promise<unknown> } | undefined;
  return async (code: Code, { onChange, replayAlways }: Deployment = {}) => {
    await running?.stop();
    const app = newApp({ slots: 1, replayAlways }, name);
    const flow = app.workflow("flow", { onChange }, (_: unknown, ctx) => code(ctx));
    running = app;
    const rehearsed = (await app.rehearse()).runs.map(({ outcome, messages }) => [outcome, ...messages]);
    await app.start();
    return { flow, rehearsed };
  };
}

function order(refunds: number[], { name = "refund", cents = 900, waitsInside = true } = {}): Code {
  return async (ctx) => {
    const block = async () => {
      await ctx.step("charge", () => 1);
      if (waitsInside) await ctx.signal("packed");
    };
    await ctx.undo(name, (amount: number) => refunds.push(amount), block, { args: [cents] });
    if (!waitsInside) await ctx.signal("packed");
    return ctx.signal("rated");
  };
}

async function suspended(code: Code, deployment?: Deployment) {
  const deploy = newShop();
  const run = await (await deploy(code, deployment)).flow.submit(null);
  await reaches(run, "suspended");
  return { deploy, run };
}

async function blocks(run: Handle): Promise<unknown[]> {
  const entries = await run.journal();
  return entries.filter(({ key }) => key.name.startsWith("ctx.undo:")).map(({ value }) => Object(value).open);
}

async function canceled(run: Handle): Promise<string> {
  await run.cancel();
  return (await run.ended()).status.state;
}

test.each([
  [{ waitsInside: false }, "the run is inside ctx.undo(refund), but this code lacks or has left it"],
  [{ name: "repay" }, "the run is inside ctx.undo(refund), but this code lacks or has left it"],
  [{ cents: 1000 }, 'entered with other arguments (recorded: {"amount":900}; now: {"amount":1000})'],
])("an open block that changes by %j parks the run until the code is restored", async (change, problem) => {
  const refunds: number[] = [];
  const { deploy, run } = await suspended(order(refunds));
  const { rehearsed } = await deploy(order(refunds, change), { onChange: "fail" });
  expect(rehearsed).toEqual([["bug", expect.stringContaining(problem)]]);
  await run.cancel();
  const parking = await bugOf(run);
  expect(parking).not.toContain("900");
  await expect.poll(async () => parking + (await run.logs())).toContain(problem);
  await deploy(order(refunds));
  expect([(await run.ended()).status.state, refunds]).toEqual(["canceled", [900]]);
});

test("a block that has ended may change", async () => {
  const { deploy, run } = await suspended(order([]));
  await run.signal("packed");
  await run.waitUntilAsked("rated");
  const { flow } = await deploy(order([], { name: "repay" }));
  await run.signal("rated", 5);
  expect([await run.result(), await blocks(run)]).toEqual([5, [1, 0]]);
  expect((await replay(flow, await run.journal(), null)).result).toBe(5);
});

test("a retry forgets only the blocks that follow the removed failure", async () => {
  let tries = 0;
  const pay = () => {
    if (++tries === 1) throw new TaskError("declined");
  };
  const paying = (name: string) => async (ctx: WorkflowContext) => {
    try {
      await ctx.step("pay", pay, { maxAttempts: 1 });
    } catch (error) {
      await ctx.signal("seen");
      await ctx.undo("calm", () => {}, () => ctx.signal("ack"));
      throw error;
    }
    return ctx.undo(name, () => {}, () => ctx.signal("packed"));
  };
  const { deploy, run } = await suspended(paying("release"));
  for (const signal of ["seen", "ack"]) {
    await run.waitUntilAsked(signal);
    await run.signal(signal);
  }
  expect((await run.ended()).status.state).toBe("failed");
  await run.retry();
  await run.waitUntilAsked("packed");
  const { rehearsed } = await deploy(paying("free"));
  expect(rehearsed).toEqual([["bug", expect.stringContaining("inside ctx.undo(release)")]]);
  await deploy(paying("release"));
  await run.signal("packed", 5);
  expect([await run.result(), tries]).toEqual([5, 2]);
});

test("a guard keeps the old block for the runs that are inside it", async () => {
  const undone: string[] = [];
  const block = (ctx: WorkflowContext, name: string) => ctx.undo(name, () => undone.push(name), () => ctx.signal("go"));
  const { deploy, run } = await suspended((ctx) => block(ctx, "old"));
  await deploy(async (ctx) => block(ctx, (await ctx.changed("new undo")) ? "new" : "old"));
  expect([await canceled(run), undone]).toEqual(["canceled", ["old"]]);
});

test("equal blocks are counted, and unchanged ones pass every replay", async () => {
  const trip = (waiting: string[]) => (ctx: WorkflowContext) => {
    const book = async (what: string) => {
      if ((await ctx.step(what, () => what)) === "boat") throw new TaskError("sold out");
      if (waiting.includes(what)) await ctx.signal(what);
    };
    const block = (what: string) => ctx.undo("release", () => {}, () => book(what)).then(() => true, () => false);
    return Promise.all(["car", "boat", "hotel"].map(block));
  };
  const { deploy, run } = await suspended(trip(["car", "hotel"]), { replayAlways: true });
  await run.waitUntilAsked("hotel");
  await expect.poll(() => blocks(run)).toEqual([3, 2]);
  expect((await deploy(trip(["car"]))).rehearsed).toMatchObject([["bug", expect.any(String)]]);
  await deploy(trip(["car", "hotel"]), { replayAlways: true });
  await Promise.all([run.signal("car"), run.signal("hotel")]);
  expect(await run.result()).toEqual([true, false, true]);
});

test("an entity is parked only for the block of its current message", async () => {
  const wallet = (name: string) => (ctx: WorkflowContext) => {
    const pay = (state: { paid: number }, cents: number) =>
      ctx.undo(name, () => {}, async () => {
        state.paid += await ctx.step("charge", () => cents);
        if (cents > 5) await ctx.signal("confirmed");
        return state.paid;
      });
    return ctx.serve({ paid: 0 }, { pay });
  };
  const { deploy, run } = await suspended(wallet("refund"));
  for (const paid of [1, 2, 3]) expect(await run.request("pay", 1)).toBe(paid);
  await deploy(wallet("repay"));
  await run.signal("pay", 9);
  await run.waitUntilAsked("confirmed");
  await deploy(wallet("refund"));
  await run.signal("confirmed");
  expect(await bugOf(run)).toContain("inside ctx.undo(repay)");
  await deploy(wallet("repay"));
  expect(await run.request("pay", 1)).toBe(13);
});

test("a canceled function that awaits a plain promise runs its undos, from the inside", async () => {
  const undone: string[] = [];
  const { run } = await suspended((ctx) => {
    const block = (name: string, code: () => unknown) => ctx.undo(name, () => undone.push(name), code);
    const paid = () => new Promise((resolve) => ctx.start(async () => resolve(await ctx.signal("paid"))));
    return block("outer", () => block("inner", paid));
  });
  expect([await canceled(run), undone]).toEqual(["canceled", ["inner", "outer"]]);
  expect(await run.logs()).toContain("the block of the undo 'inner' still awaits a plain promise");
});

test("a changed argument is shown in the log and a rehearsal, but not in the parking", async () => {
  const shown = ' (recorded: {"text":"Helo","apiKey":"***"}; now: {"text":"Hello","apiKey":"***"});';
  const welcome = (greeting: string) => async (ctx: WorkflowContext) => {
    await ctx.step("mail", (text, apiKey) => text.length + apiKey.length, { args: [greeting, "hunter2"] });
    return ctx.signal("go");
  };
  const { deploy, run } = await suspended(welcome("Helo"));
  const [entry] = await run.journal();
  expect(entry?.arguments).toEqual({ text: "Helo", apiKey: "***" });
  const { rehearsed } = await deploy(welcome("Hello"));
  await run.signal("go", 1);
  const parking = await bugOf(run);
  const problem = "the step mail was recorded with other arguments";
  expect(parking).toContain(`${problem} (the task's log and a rehearsal show the arguments);`);
  expect(parking).toContain('use onChange: "fail"');
  expect(parking).not.toContain("Hel");
  expect(rehearsed).toEqual([["bug", expect.stringContaining(problem + shown)]]);
  await expect.poll(async () => parking + (await run.logs())).toContain(problem + shown);
  await deploy(welcome("Hello"), { onChange: "fail" });
  expect(await run.result()).toBe(1);
});

test("a step that is tried again with accepted arguments shows those", async () => {
  const post = (host: string) => {
    if (host === "typo") throw new TaskError("no such host", { retryAfter: 3_600_000 });
  };
  const notify = (host: string) => (ctx: WorkflowContext) => ctx.step("post", post, { args: [host] });
  const { deploy, run } = await suspended(notify("typo"));
  await deploy(notify("right"), { onChange: "fail" });
  await run.move({ delay: "0s" });
  await run.result();
  expect((await run.journal())[0]?.arguments).toEqual({ host: "right" });
});

const shownValue = (given: unknown) => Object(shownArguments((value: unknown) => value, [given])).value;

test("arguments get the names of their parameters, and secrets are masked", () => {
  const source = (text: string): object => new Function(`return ${text}`)();
  const shown = (text: string) => shownArguments(source(text), ["a", "b", "c"]);
  expect(shown("async token => 1")).toEqual({ token: "***", 1: "***", 2: "***" });
  expect(shown("(user, ...args) => 1")).toEqual({ user: "a", args: "***" });
  expect(shown("((user, password) => 1).bind(null)")).toEqual({ 0: "***", 1: "***", 2: "***" });
  expect(shown("function f({ a, b } = [1, 2], /* x, */ to = ',)', password) {}")).toEqual({ 0: "a", to: "b", password: "***" });
  expect(shown("(user, ...keys) => 1")).toEqual({ user: "a", keys: "***" });
  const comment = `/**${"\n * the login, never logged".repeat(100)} */`;
  expect(shown(`(user, ${comment} password) => 1`)).toEqual({ user: "a", password: "***", 2: "***" });
  expect(shown("([user, password], { a: token }, [to]) => 1")).toEqual({ 0: "***", 1: "***", 2: "c" });
  expect(shown("(user, ...[to, password]) => 1")).toEqual({ user: "a", 1: "***" });
  const secret = ["key", "apiKey", "APIKEY", "X-Api-Key", "tokens", "client_secret", "dbPassword", "Authorization"];
  secret.push("SSHKey", "JWTSecret", "KEYs", "passphrase", "db_pwd", "credentials", "Cookie");
  const names = [...secret, "keyword", "monkey", "secretary", "tokenizer"];
  const masked = Object.fromEntries(names.map((name) => [name, secret.includes(name) ? "***" : 1]));
  expect(shownValue(Object.fromEntries(names.map((name) => [name, 1])))).toEqual(masked);
});

test.each([
  [[["x-api-key", "s"], ["Accept", "json"]], [["x-api-key", "***"], ["Accept", "json"]]],
  [["login", "--password", "s", "ada"], ["login", "--password", "***", "ada"]],
  [{ name: "API_TOKEN", value: "s" }, { name: "API_TOKEN", value: "***" }],
  [["Reset your password", "Hello"], ["Reset your password", "Hello"]],
])("a value that follows the name of a secret is masked: %j", (value, expected) => {
  expect(shownValue(value)).toEqual(expected);
});

test("the closures of one function have their source parsed once", () => {
  const parse = vi.spyOn(String.prototype, "matchAll");
  const shown = [1, 2, 3].map((fee) => shownArguments((cents: number, tax: number) => cents + tax + fee, [fee]));
  const count = parse.mock.calls.length;
  parse.mockRestore();
  expect([shown, count]).toEqual([[{ cents: 1 }, { cents: 2 }, { cents: 3 }], 1]);
});

test("other objects appear as their type, and large arguments leave room for the others", () => {
  class Secret {
    text = "hunter2";
  }
  const values = [new Secret(), new Uint8Array(1), new Date(0), 2n ** 63n, 10n ** 5000n];
  const expected = ["<Secret>", "<Uint8Array>", "1970-01-01T00:00:00.000Z", 2n ** 63n, "<bigint>"];
  expect(shownValue(values)).toEqual(expected);
  const rows = Array(1000).fill(Array(1000).fill({ text: "x" }));
  for (const large of ["x".repeat(1e7), `x${"🐝".repeat(1e6)}`, Array(1e6).fill(1e15), rows]) {
    const shown = shownArguments((first: unknown, last: number) => [first, last], [large, 7]);
    expect([Buffer.byteLength(JSON.stringify(shown)) <= BYTES_MAX, Object(shown).last]).toEqual([true, 7]);
  }
});
