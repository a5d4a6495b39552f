import { once } from "node:events";
import { cpSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { type Api, Client, type Handle, outbox, type TaskOptions, Worker } from "hive-orchestration";
import pg from "pg";
import { describe, expect, onTestFinished, vi } from "vitest";
import { z } from "zod";
import { task } from "../declared.js";
import { longTest, test } from "../run_length.js";
import { collect, gate, newApp, ownNode, sharedNode, temporaryFolder, work } from "../scene.js";
import { REPOSITORY } from "./postgres.js";
import { COMMAND, kill, run, sharedDatabase, spawnNode, startRelay } from "./scene.js";
import { openWire } from "./wire.js";

const { server, client, warnings } = await sharedNode();
const { url, pool, transaction } = await sharedDatabase();
const logger = { warn: (text: string) => void warnings.push(text) };
const double = task("double", { input: z.number() }, (value) => 2 * value);

const drain = () => new outbox.Relay(pool).drain();
const rows = async () => (await pool.query("SELECT * FROM hive_outbox ORDER BY id")).rows;
const commit = (input: unknown, options?: TaskOptions) => transaction((db) => outbox.submit(db, "any", input, options));
const command = (...args: string[]) => run(process.execPath, [COMMAND, ...args], { HIVE_URL: server.url });
const warned = (pattern: RegExp) => expect.poll(() => warnings.join("\n")).toMatch(pattern);

async function found(key: string): Promise<Handle> {
  await expect.poll(() => outbox.find(pool, key)).toBeDefined();
  return (await outbox.find(pool, key)) as Handle;
}

async function newToken(name: string, role: string, admin = client): Promise<string> {
  return (await admin.request<Api.CreateTokenResponse>("POST", "/tokens", { body: { name, role } })).secret as string;
}

/** Writes a row with a field that `outbox.submit` would refuse, and returns its key. */
async function commitUnchecked(field: string): Promise<string> {
  const request = `{"type":"any","idempotency_key":"unchecked",${field}}`;
  await pool.query("INSERT INTO hive_outbox VALUES (DEFAULT, 'unchecked', $1, $2, 0, 0, '')", [request, Date.now()]);
  return "unchecked";
}

/** A client of something that gives this answer to every request. */
function answeredWith(status: number, body: unknown): Promise<Client> {
  return clientOfFake((_, response) => response.writeHead(status).end(JSON.stringify(body)));
}

async function clientOfFake(listener: RequestListener): Promise<Client> {
  const fake = createServer(listener);
  await once(fake.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => fake.close().closeAllConnections());
  return new Client({ url: `http://127.0.0.1:${(fake.address() as AddressInfo).port}`, token: "", logger });
}

describe("submit", () => {
  test("the key of an array, which Python can write, finds the array and not an item", async () => {
    const array = await client.submitArray(double, [1, 2], { idempotencyKey: "many", labels: { "hive.outbox": "many" } });
    await work([double]);
    await array.result();
    expect(await (await found("many")).result()).toEqual([2, 4]);
  });

  test("a worker's relay runs a committed task, and not one that was rolled back", async () => {
    const lost = await transaction((db) => outbox.submit(db, double, 1), "ROLLBACK");
    const key = await transaction((db) => outbox.submit(db, double, 21));
    expect(key).toMatch(/^outbox-[0-9a-f]{32}$/);
    expect(await outbox.find(pool, key)).toBeUndefined();
    const worker = await work([double], { outbox: pool });
    await found(key);
    const result: number | undefined = await (await outbox.find(pool, key, double))?.result();
    expect(result).toBe(42);
    await expect(outbox.find(pool, lost)).rejects.toMatchObject({ code: "not_found" });
    await worker.drain();
    expect(pool.idleCount).toBe(pool.totalCount);
  });

  test("an app's label that is an object is refused before the commit", async () => {
    const ship = newApp().task("ship", { labels: { user: { id: 7 } as never } });
    await expect(transaction((db) => outbox.submit(db, ship, undefined))).rejects.toThrow("labels.user: must be a");
  });

  test.each([
    ["priority", 1, { priority: "5" }],
    ["retry.max_attempts", 1, { maxAttempts: 1001 }],
    ["title", 1, { title: "é".repeat(129) }],
    ["queue", 1, { queue: "a\nb" }],
    ["labels.key", 1, { labels: { "": "a" } }],
    ["limits", 1, { limits: [..."abcdefghi"] }],
    ["limits[0].units", 1, { limits: ["db=1000001"] }],
    ["limits", 1, { limits: ["smtp", "smtp"] }],
    ["retry.backoff_max_ms", 1, { backoff: "5m", backoffMax: "1m" }],
    ["resources.memory", 1, { resources: { memory: "512m" } }],
    ["unique.key", 1, { unique: { lasting: "always" } }],
    ["unique.lasting", 1, { unique: { key: "7", lasting: "ever" } }],
    ["payload", "x".repeat((1 << 20) - 1), {}],
    ["payload", new Uint8Array((1 << 20) + 1), {}],
  ])("an app's %s that a node refuses is refused before the commit", async (field, input, options) => {
    const ship = newApp().task<unknown>("ship");
    await expect(ship.submit(input, options as never)).rejects.toMatchObject({ code: "invalid_argument" });
    await transaction((db) =>
      expect(outbox.submit(db, ship, input, options as never)).rejects.toMatchObject({ field }),
    );
    expect(await rows()).toEqual([]);
  });

  test.each([
    ["retry.max_attempts", { maxAttempts: 1001 }],
    ["labels.user", { labels: { user: 7 } }],
    ["labels.user", { labels: { user: null } }],
    ["unique.on_conflict", { unique: { key: "7", on_conflict: "replace" } }],
  ])("a wrong %s is also refused for a type's name", async (field, options) => {
    await expect(commit(1, options as never)).rejects.toMatchObject({ field });
    expect(await rows()).toEqual([]);
  });

  test("an app's row at the limits is relayed", async () => {
    const ship = newApp().task<unknown>("ship", { maxAttempts: 1000, title: "é".repeat(128), limits: [..."abcdefgh"] });
    for (const input of ["x".repeat((1 << 20) - 2), new Uint8Array(1 << 20)])
      await transaction((db) => outbox.submit(db, ship, input));
    await drain();
    expect(await rows()).toEqual([]);
  });

  test("a directly submitted task is not found by its idempotency key", async () => {
    await double.submit(1, { idempotencyKey: "direct" });
    await expect(outbox.find(pool, "direct")).rejects.toMatchObject({ code: "not_found" });
  });

  test("a rollback during the validation leaves no row", async () => {
    const checked = gate();
    const slow = task("slow", { input: z.number().refine((value) => checked.opened.then(() => value > 0)) });
    const db = await pool.connect();
    onTestFinished(() => db.release());
    await db.query("BEGIN");
    const submits = Promise.all([outbox.submit(db, slow, 1), outbox.submit(db, double, 1)]);
    await db.query("ROLLBACK");
    checked.open();
    await expect(submits).rejects.toThrow("its transaction ended");
    await expect(outbox.submit(db, slow, 0)).rejects.toMatchObject({ field: "payload" });
    expect(await rows()).toEqual([]);
    await outbox.submit(db, slow, 2);
    await transaction((other) => outbox.submit(other, slow, 3));
    expect(await drain()).toBe(2);
  });

  test("a delay is stored as a time, unless startAt is later", async () => {
    const startAt = new Date(Date.now() + 86_400_000);
    await commit(1, { delay: "1h" });
    await commit(1, { delay: "1h", startAt });
    const [first, second] = await rows();
    expect(first.request).not.toContain("delay_ms");
    expect(Date.parse(JSON.parse(first.request).not_before_at) - first.created_ms).toBe(3_600_000);
    expect(JSON.parse(second.request).not_before_at).toBe(startAt.toISOString());
  });

  test("rows with the caller's key make one task, and other content is set aside", async () => {
    const idempotencyKey = "order '7', a=b&é";
    await commit(1, { idempotencyKey });
    await commit(1, { idempotencyKey });
    expect(await drain()).toBe(2);
    const { id } = await found(idempotencyKey);
    expect(await collect(client.listTasks({ label: `hive.outbox=${idempotencyKey}` }))).toMatchObject([{ id }]);
    await commit(2, { idempotencyKey });
    await drain();
    await expect(outbox.find(pool, idempotencyKey)).rejects.toBeInstanceOf(outbox.SetAsideError);
  });

  test("an app's row that meets the holder of its unique key leads to that task, also in a repeat", async () => {
    const index = newApp().task("index", { unique: "page-7" });
    const holder = await index.submit();
    const send = async () => {
      const key = await transaction((db) => outbox.submit(db, index, undefined, { idempotencyKey: "merged" }));
      await drain();
      return (await found(key)).id;
    };
    expect(await send()).toBe(holder.id);
    await holder.cancel();
    expect(await send()).toBe(holder.id);
  });

  test("bad input names its field, and leaves the transaction usable", async () => {
    const labels = Object.fromEntries(Array.from({ length: 32 }, (_, index) => [`l${index}`, ""]));
    const app = newApp();
    app.onSubmit((submission) => Object.assign(submission.labels, { url: "é".repeat(129) }));
    await transaction(async (db) => {
      const calls: [string, () => Promise<unknown>][] = [
        ["connection", () => outbox.submit(pool, double, 1)],
        ["connection", () => outbox.submit(undefined as never, double, 1)],
        ["payload", () => outbox.submit(db, double, "one" as never)],
        ["payload", () => outbox.submit(db, "any", "x".repeat(16 << 20))],
        ["labels", () => outbox.submit(db, double, 1, { labels })],
        ["labels.user", () => outbox.submit(db, double, 1, { labels: { user: 7 as never } })],
        ["context_labels.url", () => outbox.submit(db, app.task("hooked"))],
        ["delay", () => outbox.submit(db, double, 1, { delay: "4000d" })],
        ["idempotencyKey", () => outbox.submit(db, "any", 1, { idempotencyKey: "é".repeat(65) })],
        ["key", () => outbox.find(db, "a\0")],
        ["key", () => outbox.discard(db, undefined as never)],
        ["outbox", async () => new Worker({ tasks: [double], outbox: "mysql://127.0.0.1" })],
        ["outbox", async () => new outbox.Relay(new pg.Pool({ connectionString: url, max: 1 }))],
        ["submitterToken", async () => new outbox.Relay(url, { submitterToken: "a b" })],
      ];
      for (const [field, call] of calls) await expect(call()).rejects.toMatchObject({ field });
      await outbox.submit(db, double, 1);
    });
    expect(await rows()).toHaveLength(1);
  });
});

describe("a relay", () => {
  test("wakes on a notification, and sends a row that commits after a later one", async () => {
    const setTimer = globalThis.setTimeout;
    const withoutPolls = (action: () => void, ms: number) => setTimer(action, ms === 1000 ? 600_000 : ms);
    const timers = vi.spyOn(globalThis, "setTimeout").mockImplementation(withoutPolls as never);
    onTestFinished(() => timers.mockRestore());
    startRelay(url);
    const early = await transaction(async (db) => {
      const key = await outbox.submit(db, "any", 1);
      await found(await commit(2));
      return key;
    });
    await found(early);
    expect(timers).toHaveBeenCalledWith(expect.any(Function), 1000);
  });

  test("skips the rows that a stuck relay holds, and gets them when that one stops", async () => {
    const [stuck, over] = [gate(), gate()];
    const wire = await openWire(server.url, async (text) => {
      if (!text.startsWith("POST")) return "pass";
      stuck.open();
      return over.opened.then(() => "cut");
    });
    onTestFinished(() => void [over.open(), wire.close()]);
    const held = await commit(1);
    const first = startRelay(url, { client: new Client({ url: wire.url, token: "", logger }) });
    await stuck.opened;
    startRelay(url);
    await found(await commit(2));
    expect(await outbox.find(pool, held)).toBeUndefined();
    await first.stop();
    await found(held);
  });

  test("sets invalid rows aside, and sends the rows around them", async () => {
    const spec = (more: string) => `{"type":"any","idempotency_key":"KEY",${more}}`;
    const fields = ['"priority":"high"', '"retry":{"max_attempts":5000}', '"a\\u0000":1', '"title":"\\ud800"'];
    const bad = ["{", "[]", "{},{}", '{"type":"any"}', " ".repeat(17 << 20), ...fields.map(spec)];
    for (const [index, request] of bad.entries()) {
      const values = [`bad-${index}`, request.replace("KEY", `bad-${index}`)];
      await pool.query("INSERT INTO hive_outbox VALUES (DEFAULT, $1, $2, 0, 0, 0, '')", values);
      await commit("\\ud800");
    }
    await commitUnchecked(`"payload":"${"x".repeat(2 << 20)}"`);
    expect(await drain()).toBe(bad.length);
    expect(await outbox.status(pool)).toEqual({ waiting: 0, setAside: bad.length + 1, oldestAgeMs: 0 });
    await expect(outbox.find(pool, "bad-5")).rejects.toThrow(/set aside: priority/);
    await warned(/row bad-0 is set aside/);
    startRelay(url);
    await warned(/the outbox needs attention.*set aside: 10/);
  });

  longTest("sends more rows and bytes than one batch holds", async () => {
    await transaction(async (db) => {
      for (let index = 0; index < 520; index++) await outbox.submit(db, "many", index < 3 ? "x".repeat(600_000) : "");
    });
    expect(await drain()).toBe(520);
    expect(await collect(client.listTasks({ type: "many" }))).toHaveLength(520);
  });

  test("retries a row of a full queue, which blocks no other", async () => {
    await client.setQueue("narrow", { maxQueued: 1 });
    const blocker = await client.submit("any", 0, { queue: "narrow" });
    const key = await commit(1, { queue: "narrow" });
    startRelay(url);
    await found(await commit(2));
    expect(await outbox.listRefused(pool)).toMatchObject([{ key, isSetAside: false }]);
    await blocker.cancel();
    await found(key);
  });

  test.each([
    ["a full disk", 429, { code: "resource_exhausted", detail: "the disk is full" }, 0],
    ["an expired token", 401, { code: "permission_denied", detail: "the token has expired" }, 0],
    ["too few items", 200, { items: [] }, 0],
    ["an item without a task", 200, { items: [{}] }, 0],
    ["a proxy's size limit", 413, "too large", 1],
    ["an older node", 400, { code: "invalid_argument", field: "[0].unique.is_serial", detail: "unknown field" }, 1],
  ])("keeps a row after %s", async (_, status, body, refusals) => {
    await commit(1);
    const [outcome] = await Promise.allSettled([
      new outbox.Relay(pool, { client: await answeredWith(status, body) }).drain(),
    ]);
    expect(outcome.status).toBe(refusals ? "fulfilled" : "rejected");
    expect(await rows()).toMatchObject([{ refusals, due_ms: expect.any(String) }]);
  });

  test("logs the age of the oldest row in an outage, and tries the other nodes", async () => {
    const down = await answeredWith(503, "");
    const key = await commit(1);
    await pool.query("UPDATE hive_outbox SET created_ms = created_ms - 5000000");
    const urls = [Client.connectionOf(down).url, server.url];
    const stranded = startRelay(url, { client: down });
    await warned(/keeps trying.*waiting rows: 1, oldest: 50\d\d s/);
    await stranded.stop();
    expect(await new outbox.Relay(url, { client: new Client({ url: urls, token: "" }) }).drain()).toBe(1);
    await found(key);
  });

  test("needs a submitter token, without which its worker says so and still runs tasks", async () => {
    const asWorker = new Client({ url: server.url, token: await newToken("worker", "worker"), logger });
    await work([double], { client: asWorker, outbox: url });
    await warned(/token worker may not create tasks; set HIVE_SUBMITTER_TOKEN/);
    const key = await commit(1);
    expect(await double.run(2)).toBe(4);
    expect(await rows()).toMatchObject([{ refusals: 0 }]);
    vi.stubEnv("HIVE_SUBMITTER_TOKEN", await newToken("relay", "submitter"));
    onTestFinished(() => void vi.unstubAllEnvs());
    await work([double], { client: asWorker, outbox: url });
    expect(JSON.stringify(await (await found(key)).get())).toContain('"created_by":"token relay"');
    expect(warnings.join()).not.toContain("token relay");
  });

  test("uses its token instead of its worker's certificate", async () => {
    const folder = temporaryFolder();
    const hivectl = join(dirname(process.env.HIVED ?? ""), "hivectl");
    for (const words of ["init tests", "issue node node", "issue admin admin", "issue worker worker"]) {
      expect(await run(hivectl, ["tls", ...words.split(" "), "--dir", folder])).toMatchObject({ status: 0 });
    }
    const authority = join(folder, "authority.crt");
    const filesOf = (name: string) => ({ certificate: join(folder, `${name}.crt`), key: join(folder, `${name}.key`) });
    const { certificate, key } = filesOf("node");
    const env = { HIVE_TLS_AUTHORITY: authority, HIVE_TLS_CERTIFICATE: certificate, HIVE_TLS_KEY: key };
    const node = await ownNode({ env });
    const clientOf = (name: string) => new Client({ url: node.url, token: "", tls: { authority, ...filesOf(name) } });
    const submitterToken = await newToken("relay", "submitter", clientOf("admin"));
    await commit(1);
    expect(await new outbox.Relay(pool, { client: clientOf("worker"), submitterToken }).drain()).toBe(1);
  });

  test("waits for a missing table, which several processes can create at once", async () => {
    await pool.query("DROP TABLE hive_outbox");
    await expect(commit(1)).rejects.toThrow("outbox.createTable()");
    startRelay(url);
    await warned(/hive_outbox does not exist/);
    await Promise.all([1, 2, 3].map(() => outbox.createTable(pool)));
    await found(await commit(1));
  });

  test("gets the rows of a connection that has another schema before the table's", async () => {
    const indexes = "SELECT schemaname FROM pg_indexes WHERE indexname IN ('hive_outbox_due', 'hive_outbox_key')";
    onTestFinished(async () => void (await pool.query("DROP SCHEMA tenant CASCADE")));
    await pool.query("CREATE SCHEMA tenant; DROP INDEX hive_outbox_due");
    const createAndSubmit = () =>
      transaction(async (db) => {
        await db.query("SET LOCAL search_path = tenant, public");
        await outbox.createTable(db);
        await outbox.submit(db, "any");
        return (await db.query(indexes)).rows.map((row) => row.schemaname).sort();
      });
    expect(await createAndSubmit()).toEqual(["public", "public"]);
    expect(await drain()).toBe(1);

    await pool.query("CREATE TABLE tenant.hive_outbox (LIKE hive_outbox INCLUDING IDENTITY)");
    expect(await createAndSubmit()).toEqual(["public", "public", "tenant", "tenant"]);
    expect(await rows()).toEqual([]);
  });

  test("can be started again, and lets its pool end", async () => {
    const own = new pg.Pool({ connectionString: url });
    const relay = startRelay(own);
    await relay.stop();
    relay.start();
    await found(await commit(1));
    await own.end();
    await warned(/its pool was ended/);
  });
});

describe("the commands", () => {
  test("relay, show, retry and discard rows", async () => {
    const key = await commitUnchecked('"retry":{"max_attempts":5000}');
    await commit(2);
    const stdout = expect.stringContaining(`rows relayed: 1\n${key}  set aside  retry.max_attempts`);
    expect(await command("relay", url, "--once")).toMatchObject({ status: 1, stdout });
    expect(await command("outbox", "discard", url)).toMatchObject({ status: 2, stderr: expect.stringMatching("--all") });
    expect((await command("outbox", "retry", url, "--key", key)).stdout).toBe("rows to be retried: 1\n");
    expect(await outbox.discard(pool, { all: true })).toBe(0);
    const relay = spawnNode(COMMAND, "relay", url, "--url", server.url);
    onTestFinished(() => kill(relay));
    await expect.poll(() => outbox.status(pool)).toMatchObject({ setAside: 1 });
    await kill(relay, "SIGTERM");
    expect(relay.exitCode).toBe(0);
    const shown = JSON.parse((await command("outbox", "status", url, "-o", "json")).stdout);
    expect(shown).toMatchObject({ waiting: 0, set_aside: 1, refused: [{ key, is_set_aside: true }] });
    expect((await command("outbox", "discard", url, "--all")).stdout).toBe("rows discarded: 1\n");
  });

  longTest("without pg, tasks run and a relay says what to install", async () => {
    const folder = temporaryFolder();
    for (const name of ["dist", "package.json"]) {
      cpSync(join(REPOSITORY, "typescript", name), join(folder, name), { recursive: true });
    }
    const program = `import { Hive } from "hive-orchestration";
      const app = new Hive("lone", { submitTimeout: "1m", outbox: process.argv[2] });
      const greet = app.task("greet", () => "hello");
      await app.start();
      console.log(await greet.run());
      await app.stop();`;
    writeFileSync(join(folder, "main.js"), program);
    const node = (name: string, ...args: string[]) =>
      run(process.execPath, ["--no-global-search-paths", join(folder, name), ...args], { HIVE_URL: server.url });
    const stderr = expect.stringContaining("npm install pg");
    expect(await node("main.js", url)).toEqual({ status: 0, stdout: "hello\n", stderr });
    expect(await node("dist/command.js", "relay", url)).toMatchObject({ status: 2, stderr });
  });
});

describe("rows pass unchanged", () => {
  const json = `{"z":9007199254740993,"a":[-9223372036854775808,${10n ** 30n},0.1],"text":"\\u0000'é😀\\\\ $1 %s"}`;
  const value = { z: 2n ** 53n + 1n, a: [-(2n ** 63n), 10n ** 30n, 0.1], text: "\0'é😀\\ $1 %s" };

  async function python(...args: string[]): Promise<string> {
    const env = { PYTHONPATH: join(REPOSITORY, "python/src"), HIVE_URL: server.url };
    const { status, stdout, stderr } = await run(process.env.PYTHON ?? "python3", args, env);
    expect(status, stderr).toBe(0);
    return stdout.trim();
  }

  longTest("from each language through the relays of both, and make one task each", async () => {
    await pool.query("DROP TABLE hive_outbox"); // Python creates it
    const keys = [
      await python(join(REPOSITORY, "typescript/tests/outbox/python_side.py"), url, json),
      await commit({ value }, { delay: "1h" }),
    ];
    const stored = await rows();
    let sent = "";
    const wire = await openWire(server.url, async (text, direction) => {
      if (direction === "request") sent += text;
      return "pass";
    });
    onTestFinished(() => void wire.close());
    const relays = [
      () => python("-m", "hive_orchestration", "relay", url, "--once", "--url", wire.url),
      () => command("relay", url, "--once", "--url", wire.url).then(({ stdout }) => stdout.trim()),
    ];
    for (const relay of relays) {
      // The second relay sees the rows again, as if the first had died before its commit.
      const restore = "INSERT INTO hive_outbox SELECT * FROM json_populate_recordset(NULL::hive_outbox, $1)";
      await pool.query(`${restore} ON CONFLICT DO NOTHING`, [JSON.stringify(stored)]);
      sent = "";
      expect(await relay()).toBe("rows relayed: 2");
      for (const { request } of stored) expect(Buffer.from(sent, "latin1").toString()).toContain(request);
    }
    for (const key of keys) {
      expect((await (await found(key)).get()).spec.payload).toEqual({ value });
      expect(await collect(client.listTasks({ label: `hive.outbox=${key}` }))).toHaveLength(1);
    }
  });
});

test("an option that needs the order of commits is refused", async () => {
  const publish = newApp().task<number>("publish");
  for (const on_conflict of ["replace", "restart"] as const) {
    const options = { unique: { key: "7", on_conflict } };
    await transaction((db) =>
      expect(outbox.submit(db, publish, 1, options)).rejects.toMatchObject({ field: "unique.on_conflict" }),
    );
  }
  await transaction((db) => outbox.submit(db, publish, 1, { unique: { key: "7", on_conflict: "reject" } }));
  expect(await rows()).toHaveLength(1);
});
