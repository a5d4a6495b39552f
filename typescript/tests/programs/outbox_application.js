// Stores an order and its task in one transaction. Arguments: the database's URL and the task's type.
import { outbox } from "hive-orchestration";
import pg from "pg";

const [url, type] = process.argv.slice(2);
const db = new pg.Client(url);
await db.connect();
await db.query("BEGIN");
await db.query("INSERT INTO orders VALUES ($1)", [type]);
await outbox.submit(db, type, 1);
await db.query("COMMIT");
await db.end();
