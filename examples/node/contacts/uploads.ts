// What the web server does with hive. These functions fit into the routes of any framework.
import { randomUUID } from "node:crypto";
import { HiveError, outbox } from "hive-orchestration";
import { pool, transaction } from "./database.js";
import { importContacts } from "./tasks.js";

export interface Progress {
  isFinished: boolean;
  fraction: number;
  message: string;
}

/** Stores an upload together with its task, and returns its id. This works while hive is down. */
export function saveUpload(content: string): Promise<string> {
  return transaction(async (db) => {
    const id = randomUUID();
    const key = await outbox.submit(db, importContacts, id);
    await db.query("INSERT INTO uploads (id, content, task_key) VALUES ($1, $2, $3)", [id, content, key]);
    return id;
  });
}

/** The progress of an upload's import; undefined if the upload or its task no longer exists. */
export async function progressOf(id: string): Promise<Progress | undefined> {
  const [upload] = (await pool.query("SELECT task_key, task_id FROM uploads WHERE id = $1", [id])).rows;
  if (!upload) return undefined;
  try {
    const taskId = upload.task_id ?? (await outbox.find(pool, upload.task_key))?.id;
    if (!taskId) return { isFinished: false, fraction: 0, message: "Saved, and waiting to start" };
    // Reading a task by its id is faster than searching for its key.
    if (!upload.task_id) await pool.query("UPDATE uploads SET task_id = $2 WHERE id = $1", [id, taskId]);
    return await progressOfTask(taskId);
  } catch (error) {
    if (error instanceof outbox.SetAsideError) return { isFinished: true, fraction: 0, message: error.reason };
    if (error instanceof HiveError && error.code === "not_found") return undefined;
    throw error;
  }
}

async function progressOfTask(taskId: string): Promise<Progress> {
  const handle = importContacts.handle(taskId);
  const { state, progress_ppm = 0, progress_message, reason_text } = (await handle.get()).status;
  if (state === "completed") {
    return { isFinished: true, fraction: 1, message: `Imported addresses: ${await handle.result()}` };
  }
  const isFinished = state === "failed" || state === "canceled";
  const message = (isFinished ? reason_text : progress_message) || `The import is ${state}`;
  return { isFinished, fraction: progress_ppm / 1e6, message };
}
