import pg from "pg";

if (!process.env.DATABASE_URL) throw new Error("set DATABASE_URL, for example to postgresql://localhost/contacts");

export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });

// Without these listeners, a restart of PostgreSQL would end the process. A client's queries still fail.
pool.on("error", (error) => console.warn(`lost an idle database connection: ${error.message}`));
pool.on("connect", (client) => client.on("error", () => {}));

/** Commits if `body` returns, and rolls back if it throws. */
export async function transaction<Result>(body: (db: pg.PoolClient) => Promise<Result>): Promise<Result> {
  const db = await pool.connect();
  try {
    await db.query("BEGIN");
    const result = await body(db);
    await db.query("COMMIT");
    db.release();
    return result;
  } catch (error) {
    db.release(true); // closing the connection rolls back
    throw error;
  }
}
