import { randomBytes } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type Api, Client, type FileRef } from "hive-orchestration";
import { expect } from "vitest";
import { checkListing } from "../src/files/listing.js";
import { newPlan, task, workflow } from "./declared.js";
import { longTest, test } from "./run_length.js";
import { ownNode, reaches, sharedNode, temporaryFolder, work } from "./scene.js";

const { client, server } = await sharedNode();

async function smallStore(): Promise<Client> {
  const { url } = await ownNode({ env: { HIVE_FILES_BYTES_MAX: `${1 << 20}` } });
  return new Client({ url, token: "" });
}

test("a folder keeps its content, empty folders, links and executable bits", async () => {
  const [source, target] = [temporaryFolder(), temporaryFolder()];
  const large = randomBytes((4 << 20) + 1);
  mkdirSync(join(source, "a/empty"), { recursive: true });
  writeFileSync(join(source, "a/größe 🐝"), large);
  writeFileSync(join(source, "run"), "", { mode: 0o755 });
  symlinkSync("../run", join(source, "a/link"));
  const folder = await client.files.put(source);
  await client.files.get(folder, join(target, "copy"));
  expect(readdirSync(target)).toEqual(["copy"]);
  expect(await client.files.put(join(target, "copy"))).toEqual(folder);
  expect([readlinkSync(join(target, "copy/a/link")), statSync(join(target, "copy/run")).mode & 0o100]).toEqual([
    "../run",
    0o100,
  ]);
  expect((await client.files.read(folder, "a/größe 🐝")).equals(large)).toBe(true);
  expect(await client.files.put(large)).toEqual(await client.files.put(join(source, "a/größe 🐝")));
  await expect(client.files.get(folder, target)).rejects.toMatchObject({ code: "already_exists" });
});

longTest("an upload that does not fit into the store takes no space", async () => {
  const source = temporaryFolder();
  for (let number = 0; number < 1100; number++) writeFileSync(join(source, `${number}`), `${number}`.padEnd(1000));
  const { files } = await smallStore();
  await expect(files.put(source)).rejects.toMatchObject({ code: "resource_exhausted" });
  expect((await files.put(Buffer.alloc(1 << 20))).bytes).toBe(1 << 20);
});

test("an upload that has expired is repeated when it is passed on, or refused if its source has changed", async () => {
  const env = { HIVE_FILES_HOLD_MS: "4000" };
  const node = await ownNode({ env });
  const own = new Client({ url: node.url, token: "" });
  const folder = temporaryFolder();
  const files: Record<string, FileRef> = {};
  const file = (name: string) => files[name] as FileRef;
  for (const name of ["result", "step", "child", "restart", "payload", "signal", "changed"]) {
    writeFileSync(join(folder, name), name);
    files[name] = await own.files.put(join(folder, name));
  }
  writeFileSync(join(folder, "changed"), "CHANGED");
  const stored = () => Promise.allSettled(Object.values(files).map((one) => own.files.list(one)));
  await expect.poll(async () => (await stored()).some(({ status }) => status === "fulfilled")).toBe(false);
  env.HIVE_FILES_HOLD_MS = "600000"; // from here on nothing expires, however long the test takes
  await node.restart();

  const read = task("read", async (source: FileRef, ctx) => String(await ctx.files.read(source)));
  const give = task("give", (name: string) => file(name));
  const durable = workflow("durable", async (restarted: FileRef | undefined, ctx) => {
    if (restarted) return String(await ctx.files.read(restarted));
    expect(String(await ctx.files.read(await ctx.step("give", () => file("step"))))).toBe("step");
    expect(await ctx.call(read, file("child"))).toBe("child");
    expect(String(await ctx.files.read((await ctx.signal("file")) as FileRef))).toBe("signal");
    return ctx.restart(file("restart"));
  });
  await work([read, give, durable], { client: own });
  const run = async (type: string, input: unknown) => (await own.submit(type, input, { maxAttempts: 1 })).result();
  expect(String(await own.files.read((await run("give", "result")) as FileRef))).toBe("result");
  expect(await run("read", file("payload"))).toBe("payload");
  const handle = await own.submit("durable", undefined, { maxAttempts: 1 });
  await handle.signal("file", file("signal"));
  expect(await handle.result()).toBe("restart");
  await expect(run("give", "changed")).rejects.toThrow("is no longer stored, and its source is gone or has changed");
  await expect(run("read", file("changed"))).rejects.toThrow("is no longer stored");
});

test("a result may look like a file that is not stored", async () => {
  const value = { $file: "d".repeat(64), bytes: 1 };
  await work([task("lookalike", () => value)], { client });
  expect(await (await client.submit("lookalike")).result()).toEqual(value);
});

test("a task waits while the store is full, and says so", async () => {
  const small = await smallStore();
  const large = task("large", (_, ctx) => ctx.files.put(Buffer.alloc(2 << 20)));
  await work([large], { client: small });
  const handle = await small.submit("large");
  await expect
    .poll(async () => (await handle.get()).status.progress_message)
    .toMatch(/^waiting for the file store: the file store is full/);
  await handle.cancel();
  await reaches(handle, "canceled");
});

test("a worker with only its own role reads the files of its task, and returns new ones", async () => {
  const shout = task("shout", async ({ text }: { text: FileRef }, ctx) => ({
    loud: await ctx.files.put(Buffer.from(String(await ctx.files.read(text)).toUpperCase())),
  }));
  const body = { name: "files", role: "worker" };
  const { secret } = await client.request<Api.CreateTokenResponse>("POST", "/tokens", { body });
  await work([shout], { client: new Client({ url: server.url, token: secret }) });
  const handle = await shout.submit({ text: await client.files.put(Buffer.from("one")) });
  const { loud } = await handle.result();
  expect(String(await client.files.read(loud))).toBe("ONE");
  expect((await handle.get()).result?.files).toMatchObject([{ file: { tree: loud.$file } }]);
});

test("a restart keeps the files in its input, and releases those of the erased journal", async () => {
  const own = new Client({ url: (await ownNode({ args: ["--set", "files.hold_ms=4000"] })).url, token: "" });
  const made: FileRef[] = [];
  const rounds = workflow("rounds", async (input: { state?: FileRef }, ctx) => {
    if (!input.state) {
      const state = await ctx.files.put(Buffer.from("state"));
      made.push(await ctx.step("scratch", () => ctx.files.put(Buffer.from("scratch"))));
      return ctx.restart({ state });
    }
    const ending = await ctx.signal<string>("ending");
    return ctx.files.put(Buffer.from(String(await ctx.files.read(input.state)) + ending));
  });
  await work([rounds], { client: own });
  const handle = await own.submit(rounds, {});
  await reaches(handle, "suspended");
  const readScratch = () => own.files.read(made[0] as FileRef).then(String, (error) => error.code);
  await expect.poll(readScratch, { timeout: 20_000 }).toBe("not_found");
  await handle.signal("ending", "ful");
  expect(String(await own.files.read(await handle.result()))).toBe("stateful");
});

test("steps pass declared files on through their folders", async () => {
  const double = task("double", (_, ctx) => {
    writeFileSync(join(ctx.folder, "out"), readFileSync(join(ctx.folder, "in/text"), "utf8").repeat(2));
    return ctx.folder;
  });
  await work([double]);
  const [plan, outputs] = [newPlan("files"), { twice: "out", extra: { path: "none", optional: true } }];
  const files = { "in/text": await client.files.put(Buffer.from("ab")) };
  const first = plan.call(double, undefined, { files, outputs });
  plan.call(double, undefined, {
    name: "last",
    needs: [first],
    files: { "in/text": `$\{{ steps.double.files.twice }}` },
    outputs,
  });
  const run = await client.submitPlan(plan);
  expect(existsSync(await run.result({ step: first }))).toBe(false);
  expect((await (await run.step("last")).get()).result?.files).toMatchObject([{ name: "twice", file: { bytes: 8 } }]);
  await expect(double.run(undefined, { files, outputs: { lost: "lost" } })).rejects.toThrow(
    "the task did not create lost",
  );
});

test.each<Api.TreeEntry[]>([
  [{ path: "../a", kind: "file" }],
  [{ path: "/a", kind: "file" }],
  [{ path: "a", kind: "link", target: "/b" }],
  [{ path: "a/b", kind: "link", target: "../../c" }],
  [{ path: "a/b", kind: "link", target: "c/../d" }],
  [
    { path: "a", kind: "link", target: "b" },
    { path: "a/c", kind: "file" },
  ],
])("a listing that leaves its folder is refused (%#)", (...entries) => {
  expect(() => checkListing(entries)).toThrow(/leads (out of the tree|through a link)/);
});
