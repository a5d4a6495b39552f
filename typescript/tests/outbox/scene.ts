// What the outbox's tests share.
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { outbox } from "hive-orchestration";
import type pg from "pg";
import { afterAll, beforeEach, onTestFinished } from "vitest";
import { REPOSITORY, startPostgres } from "./postgres.js";

export const COMMAND = join(REPOSITORY, "typescript/dist/command.js");

/** One server for a whole file. Each test begins with an empty outbox. */
export async function sharedDatabase() {
  const { url, pool, close } = await startPostgres();
  afterAll(close);
  await outbox.createTable(pool);
  beforeEach(async () => void (await pool.query("DELETE FROM hive_outbox")));

  async function transaction<Result>(body: (db: pg.PoolClient) => Promise<Result>, end = "COMMIT"): Promise<Result> {
    const db = await pool.connect();
    const ignore = () => {}; // the query fails too
    try {
      await db.on("error", ignore).query("BEGIN");
      const result = await body(db);
      await db.query(end);
      db.off("error", ignore).release();
      return result;
    } catch (error) {
      db.release(true);
      throw error;
    }
  }
  return { url, pool, transaction };
}

function environment(more: Record<string, string>): NodeJS.ProcessEnv {
  return { ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("HIVE_"))), ...more };
}

/** Runs a program to its end. */
export function run(program: string, args: string[], env: Record<string, string> = {}) {
  return new Promise<{ status: unknown; stdout: string; stderr: string }>((resolve) => {
    execFile(program, args, { env: environment(env) }, (error, stdout, stderr) =>
      resolve({ status: error ? error.code : 0, stdout, stderr }),
    );
  });
}

export function spawnNode(...args: string[]): ChildProcess {
  return spawn(process.execPath, args, { env: environment({}), stdio: "ignore" });
}

export async function kill(child: ChildProcess, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
  if (child.kill(signal)) await once(child, "exit");
}

/** A relay until the end of the test. */
export function startRelay(...args: ConstructorParameters<typeof outbox.Relay>): outbox.Relay {
  const relay = new outbox.Relay(...args).start();
  onTestFinished(() => relay.stop());
  return relay;
}
