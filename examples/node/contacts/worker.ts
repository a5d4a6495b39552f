// Runs the tasks, and relays the outbox.
import { pool } from "./database.js";
import { app } from "./tasks.js";

await app.run();
await pool.end();
