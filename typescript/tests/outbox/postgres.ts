// Debian's PostgreSQL for one test file. The dashboard's tests use this too, so it does not import vitest.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import pg from "pg";

export const REPOSITORY = fileURLToPath(new URL("../../..", import.meta.url));

export async function startPostgres(): Promise<{ url: string; pool: pg.Pool; close(): Promise<void> }> {
  const program = join(REPOSITORY, "python/tests/postgres_server.py");
  const server = spawn("python3", [program], { stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(server, "exit");
  for await (const url of createInterface(server.stdout)) {
    const pool = new pg.Pool({ connectionString: url }).on("error", () => {}); // tests crash the server
    const close = async () => {
      await pool.end();
      server.stdin.end();
      await exited;
    };
    return { url, pool, close };
  }
  throw new Error("PostgreSQL did not start");
}
