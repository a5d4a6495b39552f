// Notices external paths that have changed since a plan took their fingerprints.
import { createHash } from "node:crypto";
import { readdir, stat } from "node:fs/promises";

/** A path and its data stamp. A node that sends one also knows the report's `changed_input`. */
const STAMPED_PATH = /(?:^|\n)(\/[^\t\n]*)\t[^\n]*\n= ([0-9a-f]{8})\b( guarded)?/g;

type InputNotes = { changed_input?: string; cache_warning?: string };

/** For each guarded path, a text that also moves with a write that keeps a file's size and time. */
export async function readChangeMarks(checkedInputs: string): Promise<Map<string, string>> {
  const marks = new Map<string, string>();
  for (const [, path = "", , isGuarded] of checkedInputs.matchAll(STAMPED_PATH))
    if (isGuarded) marks.set(path, (await readStamps(Buffer.from(path))).mark);
  return marks;
}

/**
 * The fields of a completed report that name a path in a spec's `checked_inputs` which has changed. An older plan's
 * paths are not guarded, so finding no file there only causes a warning. `marks` are from before the run.
 */
export async function checkInputs(checkedInputs: string, marks?: Map<string, string>): Promise<InputNotes> {
  const notes: InputNotes = {};
  for (const [, path = "", expected = "", isGuarded] of checkedInputs.matchAll(STAMPED_PATH)) {
    const { stamp, mark } = await readStamps(Buffer.from(path));
    if (stamp === Number.parseInt(expected, 16) && mark === (marks?.get(path) ?? mark)) continue;
    if (stamp || isGuarded) return { changed_input: path };
    notes.cache_warning = `its worker finds no file at ${path}, so it misses a change while the plan runs`;
  }
  return notes;
}

/**
 * The data stamp and the change mark. The stamp must match hive-worker's `path_state.cpp`, also in its order, which names
 * a folder that several links reach.
 */
async function readStamps(root: Buffer): Promise<{ stamp: number; mark: string }> {
  const pending = [""]; // in Latin-1, which keeps and sorts any bytes
  const folders = new Set<string>();
  const mark = createHash("sha256");
  let stamp = 0;
  for (let name = pending.pop(); name !== undefined; name = pending.pop()) {
    const path = Buffer.concat([root, Buffer.from(name, "latin1")]);
    try {
      const facts = await stat(path, { bigint: true });
      const identity = `${facts.dev} ${facts.ino}`;
      if (facts.isFile()) {
        const hash = createHash("sha256").update(`${name}\0${facts.size} ${facts.mtimeNs}`, "latin1");
        stamp ^= hash.digest().readInt32BE();
        mark.update(`${facts.ino} ${facts.ctimeNs} `);
      } else if (facts.isDirectory() && !folders.has(identity)) {
        folders.add(identity);
        for (const entry of (await readdir(path, "latin1")).sort()) pending.push(`${name}/${entry}`);
      }
    } catch {
      // Broken links and closed folders have no part in a stamp. Any other missing part makes it differ.
    }
  }
  return { stamp: stamp >>> 0, mark: mark.digest("hex") };
}
