import { Hive, TaskError } from "hive-orchestration";
import { pool } from "./database.js";

const BATCH_SIZE = 100;
const ADDRESS = /^[^\s@]{1,64}@[^\s@]{1,255}$/;

export const app = new Hive("contacts", { slots: 4, outbox: pool });

/** Adds the addresses of an upload to the contacts, and returns their number. Running it twice is harmless. */
export const importContacts = app.task("import-contacts", async (uploadId: string, ctx) => {
  const { rows } = await pool.query<{ content: string }>("SELECT content FROM uploads WHERE id = $1", [uploadId]);
  if (!rows[0]) throw new TaskError("The upload has been deleted.", { isRetryable: false });
  // With one order for all imports, two of them cannot deadlock.
  const addresses = [...new Set(rows[0].content.match(/\S+/g))].sort();
  const wrong = addresses.find((address) => !ADDRESS.test(address));
  if (wrong) throw new TaskError(`Not an email address: ${wrong.slice(0, 100)}`, { isRetryable: false });

  for (let done = 0; done < addresses.length; done += BATCH_SIZE) {
    ctx.abortSignal.throwIfAborted();
    ctx.progress(done / addresses.length, `${done} of ${addresses.length} addresses`);
    const batch = addresses.slice(done, done + BATCH_SIZE);
    await pool.query("INSERT INTO contacts SELECT unnest($1::text[]) ON CONFLICT DO NOTHING", [batch]);
  }
  return addresses.length;
});

/** Deletes the uploads that are older than a week, and returns their number. setup.ts schedules it. */
export const deleteOldUploads = app.task("delete-old-uploads", async () => {
  return (await pool.query("DELETE FROM uploads WHERE created_at < now() - interval '7 days'")).rowCount;
});
