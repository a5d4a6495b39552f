// Creates the tables and the schedule. Run it with each deployment.
import { getClient, outbox } from "hive-orchestration";
import { pool } from "./database.js";
import { deleteOldUploads } from "./tasks.js";

await pool.query(`
  CREATE TABLE IF NOT EXISTS contacts (address text PRIMARY KEY);
  CREATE TABLE IF NOT EXISTS uploads (
    id text PRIMARY KEY,
    content text NOT NULL,
    task_key text NOT NULL,
    task_id text,
    created_at timestamptz NOT NULL DEFAULT now()
  )`);
await outbox.createTable(pool);
await pool.end();

await getClient().setSchedule("delete-old-uploads", { every: "1h" }, { task: deleteOldUploads });
