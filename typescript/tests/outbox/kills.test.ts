// Two relay processes run behind proxies. When either reaches a given message of a batch, the test kills something.
import { fileURLToPath } from "node:url";
import { outbox } from "hive-orchestration";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { collect, gate, sharedNode } from "../scene.js";
import { COMMAND, kill, sharedDatabase, spawnNode } from "./scene.js";
import { type Inspect, openWire } from "./wire.js";

const APPLICATION = fileURLToPath(new URL("../programs/outbox_application.js", import.meta.url));

/** The messages of one batch, in order. The test holds the message back while it kills. */
const POINTS = [
  ["after the rows were locked", "response", "idempotency_key"],
  ["before the tasks are created", "request", "POST /api/v1/tasks"],
  ["after the tasks were created", "response", "HTTP/1.1 2"],
  ["before the delete", "request", "DELETE"],
  ["after the delete", "response", "DELETE"],
  ["before the commit", "request", "COMMIT"],
  ["after the commit", "response", "COMMIT"],
] as const;

const { server, client } = await sharedNode();
const { url, pool, transaction } = await sharedDatabase();
await pool.query("CREATE TABLE orders (name text)");

type RelayProcess = { replace(): Promise<void>; listens: boolean; next: number };
let trap: { point: number; spring(relay: RelayProcess): Promise<void>; cuts: string[] } | undefined;

async function relayProcess(): Promise<RelayProcess> {
  const inspector =
    (peer: string): Inspect =>
    async (text, direction) => {
      if (direction === "response" && text.includes("LISTEN")) relay.listens = true;
      const [, way, pattern = ""] = POINTS[relay.next] ?? [];
      if (!trap || direction !== way || !text.includes(pattern) || relay.next++ < trap.point) return "pass";
      const { spring, cuts } = trap;
      trap = undefined;
      await spring(relay);
      return cuts.includes(peer) ? "cut" : "pass";
    };
  const [database, node] = [await openWire(url, inspector("database")), await openWire(server.url, inspector("node"))];
  const launch = () => spawnNode(COMMAND, "relay", database.url, "--url", node.url);
  let child = launch();
  const relay = {
    listens: false,
    next: 0,
    async replace() {
      await kill(child);
      relay.listens = false;
      child = launch();
    },
  };
  afterAll(async () => {
    await kill(child);
    for (const wire of [database, node]) wire.close();
  });
  return relay;
}

const relays = [await relayProcess(), await relayProcess()];

/** When one of its processes is killed, PostgreSQL ends all others and runs crash recovery. */
async function crashDatabase(): Promise<void> {
  const checkpointer = async (): Promise<number> =>
    (await pool.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")).rows[0].pid;
  const pid = await checkpointer();
  for (const relay of relays) relay.listens = false;
  process.kill(pid, "SIGKILL");
  await expect.poll(checkpointer).not.toBe(pid);
}

const VICTIMS = [
  { name: "relay", cuts: ["database", "node"], crash: (relay: RelayProcess) => relay.replace() },
  { name: "node", cuts: ["node"], crash: () => server.kill().then(() => server.restart()) },
  { name: "database", cuts: ["database"], crash: crashDatabase },
];

async function relayedKeys(type: string): Promise<unknown[]> {
  await expect.poll(() => outbox.status(pool)).toMatchObject({ waiting: 0, setAside: 0 });
  return (await collect(client.listTasks({ type }))).map(({ spec }) => spec.idempotency_key).sort();
}

describe.each(VICTIMS)("each committed row creates one task if the $name is killed", ({ name, cuts, crash }) => {
  test.each(POINTS.map(([when], point) => [when, point] as const))("%s", async (_, point) => {
    await expect.poll(() => relays.every(({ listens }) => listens)).toBe(true);
    const type = `${name}-${point}`;
    const committed = gate();
    for (const relay of relays) relay.next = 0;
    const sprung = new Promise((resolve, reject) => {
      trap = { point, cuts, spring: (relay) => committed.opened.then(() => crash(relay)).then(resolve, reject) };
    });
    await transaction((db) => outbox.submit(db, type, "rolled back"), "ROLLBACK");
    const keys = await transaction(async (db) => [await outbox.submit(db, type, 1), await outbox.submit(db, type, 1)]);
    committed.open();
    await sprung;
    expect(await relayedKeys(type)).toEqual(keys.sort());
  });
});

test.each([
  ["before its submit", "request", "hive_outbox", 0],
  ["after its submit", "response", "pg_notify", 0],
  ["before its commit", "request", "COMMIT", 0],
  ["after its commit", "response", "COMMIT", 1],
])("an application that is killed %s has as many tasks as orders", async (when, way, pattern, count) => {
  const type = when.replaceAll(" ", "-");
  const wire = await openWire(url, async (text, direction) => {
    if (direction !== way || !text.includes(pattern)) return "pass";
    await kill(application);
    return "cut";
  });
  onTestFinished(() => void wire.close());
  const application = spawnNode(APPLICATION, wire.url, type);
  await expect.poll(() => application.signalCode).toBe("SIGKILL");
  await transaction((db) => db.query("LOCK orders")); // waits for the end of the application's transaction
  expect((await pool.query("SELECT FROM orders WHERE name = $1", [type])).rowCount).toBe(count);
  expect(await relayedKeys(type)).toHaveLength(count);
});
