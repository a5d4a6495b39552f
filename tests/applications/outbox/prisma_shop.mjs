// Submits in Prisma's transactions. test_prisma_and_pgbouncer.py generates the client and the adapter from the manual.
import assert from "node:assert/strict";
import { PrismaPg } from "@prisma/adapter-pg";
import { Hive, outbox } from "hive-orchestration";
import { adapt } from "./adapter.mjs";
import { PrismaClient } from "./client/index.js";

const url = process.argv[2];
const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });
const transaction = (body) => prisma.$transaction((trx) => body(adapt(trx)), { maxWait: 60_000, timeout: 60_000 });
const db = adapt(prisma);
const app = new Hive("shop");
const plain = app.task("plain");
// An asynchronous validator makes submit use other statements.
const input = { "~standard": { version: 1, vendor: "test", validate: async (value) => ({ value }) } };
const validated = app.task("validated", { input }, () => {});

await outbox.createTable(db);
for (const task of [plain, validated]) {
  const undone = transaction(async (trx) => {
    await outbox.submit(trx, task, { value: "undone" });
    throw new Error("out of stock");
  });
  await assert.rejects(undone, /out of stock/);
  const key = await transaction((trx) => outbox.submit(trx, task, { value: task.type }));
  assert.equal((await prisma.hive_outbox.findFirst()).task_key, key);
  assert.equal(await outbox.find(db, key), undefined);
  assert.equal(await new outbox.Relay(url).drain(), 1);
  assert.equal((await (await outbox.find(db, key)).get()).spec.type, task.type);
}

// An app's task is refused before the commit. Any other row is set aside by the relay.
const submitInvalid = (task) => transaction((trx) => outbox.submit(trx, task, {}, { maxAttempts: 5000 }));
await assert.rejects(submitInvalid(plain), /max_attempts: must be at most 1000/);
const invalid = await submitInvalid("other");
await new outbox.Relay(url).drain();
assert.equal((await outbox.listRefused(db))[0].key, invalid);
assert.equal(await outbox.retry(db, invalid), 1);
await new outbox.Relay(url).drain();
assert.equal(await outbox.discard(db, { all: true }), 1);
assert.deepEqual(await outbox.status(db), { waiting: 0, setAside: 0, oldestAgeMs: 0 });
await prisma.$disconnect();
