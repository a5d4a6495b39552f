import { existsSync, mkdtempSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasCode } from "../base/errors.js";
import { isUpload } from "../files/renewal.js";
import type { Files } from "../files/transfer.js";
import type * as Api from "../generated/api.js";
import { TaskError } from "../reports/failures.js";

/** Transfers wait for the store, so of the failures that are left, only a full disk may not happen again. */
function fileError(what: string, cause: unknown): TaskError {
  const isRetryable = ["ENOSPC", "EDQUOT"].includes((cause as NodeJS.ErrnoException).code ?? "");
  return new TaskError(`${what}: ${(cause as Error).message}`, { cause, isRetryable });
}

/** Leaves out what only looks like a file, because the node refuses a listed file that it lacks. */
export async function withoutData(files: Files, named: Api.NamedFile[]): Promise<Api.NamedFile[]> {
  const data = new Set<Api.NamedFile>();
  for (const one of named) {
    const { tree = "", bytes = 0 } = one.file ?? {};
    try {
      if (!isUpload(tree)) await files.list({ $file: tree, bytes });
    } catch (error) {
      if (hasCode(error, "not_found")) data.add(one);
      else if (!hasCode(error, "permission_denied")) break;
    }
  }
  return named.filter((one) => !data.has(one));
}

/** The folder of one attempt, with its declared inputs and outputs. */
export class Folder {
  readonly path = mkdtempSync(join(tmpdir(), "hive-task-"));

  constructor(
    readonly spec: Api.TaskSpec,
    readonly files: Files,
  ) {}

  async stageInputs(): Promise<void> {
    for (const { path = "", file } of this.spec.input_files ?? []) {
      if (!file) continue;
      await this.files.get({ $file: file.tree ?? "", bytes: file.bytes ?? 0 }, join(this.path, path)).catch((error) => {
        throw fileError(`input '${path}'`, error);
      });
    }
  }

  /** After a failure only the outputs marked `always` are stored, as far as that works. */
  async storeOutputs(hasCompleted: boolean): Promise<Api.NamedFile[]> {
    const stored: Api.NamedFile[] = [];
    for (const { name, path = "", is_always, is_optional } of this.spec.outputs ?? []) {
      const place = join(this.path, path);
      if (!(hasCompleted || is_always) || (is_optional && !existsSync(place))) continue;
      try {
        if (!existsSync(place)) throw new Error(`the task did not create ${path}`);
        const file = await this.files.put(place);
        stored.push({ name, file: { tree: file.$file, bytes: file.bytes } });
      } catch (error) {
        if (hasCompleted) throw fileError(`output '${name}'`, error);
      }
    }
    return stored;
  }

  remove(): Promise<void> {
    return rm(this.path, { recursive: true, force: true });
  }
}
