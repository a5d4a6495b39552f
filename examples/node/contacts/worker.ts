// Runs the tasks, and relays the outbox.
import { Worker } from "hive-orchestration";
import { pool } from "./database.js";
import { deleteOldUploads, importContacts } from "./tasks.js";

await new Worker({ tasks: [importContacts, deleteOldUploads], slots: 4, outbox: pool }).run();
await pool.end();
