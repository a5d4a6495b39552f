// Clients and workers with scoped tokens, task tokens, and JWTs that are renewed.
import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Api, Client, type FileRef, Worker } from "hive-orchestration";
import { expect, onTestFinished, test } from "vitest";
import { task, workflow } from "./declared.js";
import { ownNode, sharedNode, temporaryFolder, work } from "./scene.js";

const { server, client: admin } = await sharedNode();

async function scoped(role: string, warnings: string[] = []): Promise<Client> {
  const body = { name: randomUUID(), role, task_types: ["shop.*"] };
  const { secret } = await admin.request<Api.CreateTokenResponse>("POST", "/tokens", { body });
  return new Client({ url: server.url, token: secret, logger: { warn: (text) => warnings.push(text) } });
}

const double = task("shop.double", (number: number) => 2 * number);
const shout = task("shop.shout", async (source: FileRef, ctx) => {
  const text = (await ctx.files.read(source)).toString();
  return ctx.files.put(Buffer.from(text.toUpperCase()));
});
const order = workflow("shop.order", (source: FileRef, ctx) => ctx.call(shout, source));

test("a workflow passes files to its child and back, also one that another token has uploaded", async () => {
  const client = await scoped("submitter");
  await work([order, shout], { client: await scoped("worker") });
  const path = join(temporaryFolder(), "text"); // bytes could be collected before the submitter uploads them again
  writeFileSync(path, "hello");
  const run = await client.submit(order, await admin.files.put(path));
  expect((await client.files.read(await run.result())).toString()).toBe("HELLO");
  await expect(client.submit("mail.send", null)).rejects.toMatchObject({ code: "permission_denied" });
});

test("a worker passes on an input whose source its process has lost", async () => {
  const client = await scoped("submitter");
  const path = join(temporaryFolder(), "text");
  writeFileSync(path, "lost");
  const source = await client.files.put(path);
  const run = await client.submit(order, source);
  rmSync(path);
  await work([order, shout], { client: await scoped("worker") });
  expect((await client.files.read(await run.result())).toString()).toBe("LOST");
  expect((await client.files.read(source)).toString()).toBe("lost"); // the process knows the upload until here
});

test("a worker waits for a name that another token holds", async () => {
  const warnings: string[] = [];
  const old = await work([double], { name: "one", client: await scoped("worker") });
  const next = new Worker({ tasks: [double], name: "one", client: await scoped("worker", warnings) });
  onTestFinished(() => next.stop());
  const started = next.start();
  await expect.poll(() => warnings.join(), { timeout: 20_000 }).toContain("waits until its name is free");
  await old.stop();
  await started;
  expect(await (await admin.submit(double, 2)).result()).toBe(4);
});

test("a task token reads only its task", async () => {
  const client = await scoped("submitter");
  const [own, other] = [await client.submit("shop.idle", null), await client.submit("shop.idle", null)];
  const { token, expires_at } = await client.createTaskToken(own.id, { lifetime: "1m" });
  expect(Date.parse(expires_at) - Date.now()).toBeLessThanOrEqual(60_000);
  const browser = new Client({ url: server.url, token });
  expect((await browser.getTask(own.id))?.status.state).toBe("queued");
  await expect(browser.getTask(other.id)).rejects.toMatchObject({ code: "permission_denied" });
  await expect(own.createToken({ lifetime: "2h" })).rejects.toMatchObject({ code: "invalid_argument" });
});

/** A node that accepts only JWTs, and a function that signs one. */
async function nodeWithIssuer(folder: string) {
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const [keys, issuers] = [join(folder, "keys.json"), join(folder, "issuers.toml")];
  writeFileSync(keys, JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "one" }] }));
  const issuer = `name = "a"\nissuer = "https://a.example"\naudiences = ["hive"]\nkeys_file = "${keys}"`;
  writeFileSync(issuers, `[[issuers]]\n${issuer}\n[[issuers.rules]]\nclaims = { sub = "app" }\nrole = "admin"\n`);
  const settings = [`oidc.issuers_file=${issuers}`, "http.trust_local_users=false"];
  const node = await ownNode({ args: settings.flatMap((setting) => ["--set", setting]) });
  const jwtFor = (seconds: number) => {
    const claims = { iss: "https://a.example", aud: "hive", sub: "app", exp: Math.ceil(Date.now() / 1000) + seconds };
    const parts = [{ alg: "RS256", kid: "one" }, claims];
    const text = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    return `${text}.${sign("sha256", Buffer.from(text), privateKey).toString("base64url")}`;
  };
  return { url: node.url, jwtFor };
}

test("a client and a worker go on with the renewed JWT of their file", async () => {
  const folder = temporaryFolder();
  const { url, jwtFor } = await nodeWithIssuer(folder);
  const [first, tokenFile] = [jwtFor(4), join(folder, "token")];
  writeFileSync(tokenFile, first);
  const client = new Client({ url, tokenFile });
  const submitted = work([double], { client }).then(() => client.submit(double, 1, { delay: "1h" }));
  const waiting = submitted.then((handle) => handle.result());
  const expired = new Client({ url, token: first });
  const refusal = () => expired.request("GET", "/whoami").catch((error) => error.code);
  const expiry = Promise.resolve(expect.poll(refusal).toBe("permission_denied"));
  await Promise.race([submitted, expiry]); // on a slow machine, the first token expires before the worker has started
  writeFileSync(tokenFile, jwtFor(600));
  await Promise.all([submitted, expiry]);
  for await (const { id } of client.listTasks()) await client.handle(id).move({ delay: 0 });
  expect(await waiting).toBe(2);
});

test("a worker waits for the renewal of a JWT that has expired", async () => {
  const folder = temporaryFolder();
  const { url, jwtFor } = await nodeWithIssuer(folder);
  const tokenFile = join(folder, "token");
  writeFileSync(tokenFile, jwtFor(-10));
  const impatient = new Client({ url, tokenFile, timeout: "1s" });
  const started = work([double], { client: new Client({ url, tokenFile }) });
  await expect(impatient.request("GET", "/whoami")).rejects.toMatchObject({ code: "unavailable" });
  writeFileSync(tokenFile, jwtFor(600));
  await started;
  expect(await (await new Client({ url, tokenFile }).submit(double, 1)).result()).toBe(2);
});

test.for([
  { oldScope: ["shop.*"], revokes: false },
  { oldScope: [], revokes: true },
])("running tasks go on once with a token of another name: %o", async ({ oldScope, revokes }) => {
  const create = (name: string, task_types: string[]) =>
    admin.request<Api.CreateTokenResponse>("POST", "/tokens", { body: { name, role: "worker", task_types } });
  const [oldName, tokenFile] = [randomUUID(), join(temporaryFolder(), "token")];
  const [old, next] = [await create(oldName, oldScope), await create(randomUUID(), ["shop.*"])];
  writeFileSync(tokenFile, old.secret);
  let runs = 0;
  let go = () => {};
  const gate = new Promise<void>((resolve) => {
    go = resolve;
  });
  const pause = () => {
    runs++;
    return gate;
  };
  const read = task("shop.read", async (source: FileRef, ctx) => {
    await pause();
    return (await ctx.files.read(source)).toString();
  });
  const content = Buffer.from(`made by ${oldName}`);
  const write = task("shop.write", async (_: null, ctx) => {
    const made = await ctx.files.put(content);
    await pause();
    return made;
  });
  const flow = workflow("shop.flow", async (number: number, ctx) => {
    await ctx.step("pause", pause);
    return ctx.call(double, number);
  });
  await work([read, write, flow, double], { slots: 4, client: new Client({ url: server.url, tokenFile }) });
  const reading = await admin.submit(read, await admin.files.put(Buffer.from(oldName)));
  const [flowing, writing] = [await admin.submit(flow, 2), await admin.submit(write, null)];
  await expect.poll(() => runs, { timeout: 20_000, interval: 5 }).toBe(3);
  writeFileSync(tokenFile, next.secret);
  if (revokes) await admin.request("DELETE", `/tokens/${oldName}`);
  go();
  expect([await reading.result(), await flowing.result()]).toEqual([oldName, 4]);
  expect(await admin.files.read(await writing.result())).toEqual(content);
  expect(runs).toBe(3);
});

test("only a transfer waits for the token that replaces a revoked one", async () => {
  const body = { name: randomUUID(), role: "submitter" };
  const tokenFile = join(temporaryFolder(), "token");
  const renew = async () =>
    writeFileSync(tokenFile, (await admin.request<Api.CreateTokenResponse>("POST", "/tokens", { body })).secret ?? "");
  await renew();
  const warnings: string[] = [];
  const client = new Client({ url: server.url, tokenFile, logger: { warn: (text) => warnings.push(text) } });
  const impatient = new Client({ url: server.url, tokenFile, timeout: "2s" });
  for (const one of [client, impatient]) await one.request("GET", "/whoami");
  await admin.request("DELETE", `/tokens/${body.name}`);
  await expect(client.request("POST", "/queues/files/pause")).rejects.toMatchObject({ code: "permission_denied" });
  await expect(impatient.request("GET", "/tasks/1/inputs")).rejects.toThrow("renew the file");
  const transfer = client.request("GET", "/tasks/task-0zzzzzzzzzzzz/inputs").catch((error) => error.code);
  await expect.poll(() => warnings.join()).toContain("renew the file");
  await renew();
  expect(await transfer).toBe("not_found");
});
