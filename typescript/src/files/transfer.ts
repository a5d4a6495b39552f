import { createHash, randomUUID } from "node:crypto";
import { lstat, mkdir, open, rename, rm, symlink } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { checkMethods, promises } from "../base/arguments.js";
import { HiveError, hasCode, invalid } from "../base/errors.js";
import type * as Api from "../generated/api.js";
import { type Connection, jsonOf, pause, type Query, type Request } from "../http/connection.js";
import { type FileRef, isFileRef } from "../base/values.js";
import { CALLS_AT_ONCE } from "./batches.js";
import { checkListing, checkPath, isSingleFile, listLocal } from "./listing.js";
import { rememberName } from "./names.js";
import { isDue, noteRenewal, remember, type Upload } from "./renewal.js";

const PIECE_BYTES = 4 << 20;
const PARALLEL = 3;
const RENEWAL_ROUNDS_MAX = 3;
/** How often a client uploads a tree whose pieces expire meanwhile. A task goes on until it is stopped. */
const UPLOADS_MAX = 3;
const UPLOAD_PAUSE_MS = 200;
/** A shorter wait, as for an election, does not replace the task's own progress. */
const QUIET_WAIT_MS = 1000;

/** The attempt with whose rights a worker reads files. */
export interface FileTask {
  readonly taskId: string;
  readonly attempt: number;
  /** Keeps the references of its uploads alive, so that they can be renewed until the attempt ends. */
  readonly uploaded: FileRef[];
  signal(): AbortSignal;
  /** Shows a message as the task's progress. */
  report(message: string): void;
}

function hashOf(data: Uint8Array): string {
  return createHash("sha256").update(data).digest("hex");
}

/** Whether the node has stopped holding a piece that was announced or uploaded. */
function hasExpired(error: unknown): boolean {
  return hasCode(error, "failed_precondition") && (error.field === "hash" || error.field === "entries");
}

/** Moves a few items at a time. After a failure it starts no more, and throws once the others have ended. */
async function inParallel<Item>(items: Item[], move: (item: Item) => Promise<unknown>, width = PARALLEL): Promise<void> {
  const failures: unknown[] = [];
  let next = 0;
  const work = async () => {
    while (next < items.length && failures.length === 0)
      await move(items[next++] as Item).catch((e) => failures.push(e));
  };
  await Promise.all(Array.from({ length: Math.min(width, items.length) }, work));
  if (failures.length > 0) throw failures[0];
}

/** A tree with some entries of a large folder. Only the files of earlier parts sort before `firstPath`. */
interface Part {
  readonly file: FileRef;
  readonly firstPath: Buffer;
}

function partOf({ file, first_path = "" }: Api.TreePart): Part {
  return { file: { $file: file?.tree ?? "", bytes: file?.bytes ?? 0 }, firstPath: Buffer.from(first_path) };
}

/** A part of a local file, or of bytes. */
interface Piece {
  readonly source: string | Uint8Array;
  readonly offset: number;
  readonly bytes: number;
}

function piecesOf(root: string | Uint8Array, { path = "", bytes = 0 }: Api.TreeEntry): Piece[] {
  const source = typeof root === "string" ? join(root, path) : root;
  const offsets = Array.from({ length: Math.ceil(bytes / PIECE_BYTES) }, (_, index) => index * PIECE_BYTES);
  return offsets.map((offset) => ({ source, offset, bytes: Math.min(PIECE_BYTES, bytes - offset) }));
}

async function readPiece({ source, offset, bytes }: Piece): Promise<Uint8Array> {
  if (typeof source !== "string") return source.subarray(offset, offset + bytes);
  const file = await open(source);
  try {
    const data = Buffer.allocUnsafe(bytes);
    for (let filled = 0; filled < bytes; ) {
      const { bytesRead } = await file.read(data, filled, bytes - filled, offset + filled);
      if (bytesRead === 0) throw invalid("path", `${source} has shrunk during the upload`);
      filled += bytesRead;
    }
    return data;
  } finally {
    await file.close();
  }
}

/** The cluster's file store. Content that is there already is not sent again. */
export class Files {
  readonly #connection: Connection;
  readonly #task: FileTask | undefined;

  constructor(connection: Connection, task?: FileTask) {
    this.#connection = connection;
    this.#task = task;
  }

  /**
   * Uploads the file or folder at a path, or bytes. It is kept for a day, and as long as a task names it. If it has been
   * removed when the reference is passed on, it is uploaded again, or the call fails if the source has changed.
   */
  async put(source: string | Uint8Array): Promise<FileRef> {
    const isPath = typeof source === "string";
    const entries: Api.TreeEntry[] = isPath ? await listLocal(source) : [{ kind: "file", bytes: source.length }];
    const file = await this.#put(source, entries);
    if (isPath) rememberName(file, source);
    return file;
  }

  /** Uploads only these entries of the source. */
  static putListed(files: Files, source: string | Uint8Array, entries: Api.TreeEntry[]): Promise<FileRef> {
    return files.#put(source, entries);
  }

  async #put(source: string | Uint8Array, entries: Api.TreeEntry[]): Promise<FileRef> {
    for (const entry of entries.filter(({ kind }) => kind === "file")) {
      entry.pieces = [];
      for (const piece of piecesOf(source, entry)) {
        this.#task?.signal().throwIfAborted();
        entry.pieces.push(hashOf(await readPiece(piece)));
      }
    }
    const settings = this.#connection.caller;
    const file = await this.#sendTree(source, entries);
    const kept = typeof source === "string" ? resolve(source) : new WeakRef(source);
    const renewal = { renewedAt: performance.now(), renewedBy: settings };
    remember(file, { tree: file.$file, entries, urls: settings.urls, source: kept, ...renewal });
    this.#task?.uploaded.push(file);
    return file;
  }

  /** Makes sure that earlier uploads are still stored. Throws invalid_argument for one that cannot be repeated. */
  static async renew(files: Files, uploads: Upload[]): Promise<void> {
    const { settings } = files.#connection;
    const own = uploads.filter(({ urls }) => urls.some((url) => settings.urls.includes(url)));
    // While one upload waits for room, the others may expire.
    for (let round = 0, hasUploaded = true; hasUploaded && round < RENEWAL_ROUNDS_MAX; round++) {
      hasUploaded = false;
      const { caller } = files.#connection;
      const due = own.filter((upload) => isDue(upload, caller));
      await inParallel(due, async (upload) => {
        const beganAt = performance.now();
        if (!(await files.#holdAgain(upload))) {
          await files.#putAgain(upload);
          hasUploaded = true;
        }
        noteRenewal(upload, beganAt, caller);
      });
    }
  }

  /** False if the store lacks a piece. */
  async #holdAgain({ entries }: Upload): Promise<boolean> {
    const request = { method: "POST", path: "/files", body: { entries }, isRepeatable: true };
    try {
      await this.#send(request, { heedsStopAtOnce: false }); // a task that was asked to stop can still complete
      return true;
    } catch (error) {
      if (hasCode(error, "permission_denied")) return true; // the caller may pass on a file that it may not upload
      if (hasExpired(error)) return false;
      throw error;
    }
  }

  async #putAgain({ tree, entries, source }: Upload): Promise<void> {
    const content = typeof source === "string" ? source : source.deref();
    if (!content) return this.#checkReadable(tree);
    await this.#sendTree(content, entries).catch((error) => {
      if (!hasCode(error, "invalid_argument") && !(error as NodeJS.ErrnoException).syscall) throw error;
      return this.#checkReadable(tree, error);
    });
  }

  /** A lost source does no harm if the caller can read the tree, as a scoped worker can read its task's input. */
  async #checkReadable(tree: string, cause?: unknown): Promise<void> {
    await Files.lookUp(this, { $file: tree, bytes: 0 }).catch((error) => {
      if (!hasCode(error, "not_found") && !hasCode(error, "permission_denied")) throw error;
      const problem = `file ${tree} is no longer stored, and its source is gone or has changed`;
      throw new HiveError("invalid_argument", problem, { nextStep: "upload it again with files.put", cause });
    });
  }

  /** Reads and sends only the pieces that the store lacks. */
  async #sendTree(source: string | Uint8Array, entries: Api.TreeEntry[]): Promise<FileRef> {
    const pieces = new Map<string, Piece>();
    for (const entry of entries.filter(({ kind }) => kind === "file")) {
      for (const [index, piece] of piecesOf(source, entry).entries()) pieces.set(entry.pieces?.[index] as string, piece);
    }
    for (let uploads = 1; ; uploads++) {
      try {
        const missing = await this.#announce(Array.from(pieces, ([hash, { bytes }]) => ({ hash, bytes })));
        await inParallel(missing, async (hash) =>
          this.#change("PUT", `/pieces/${hash}`, await readPiece(pieces.get(hash) as Piece)),
        );
        const { file } = await this.#change<Api.AddTreeResponse>("POST", "/files", { entries });
        return { $file: file?.tree as string, bytes: file?.bytes ?? 0 };
      } catch (error) {
        if (!hasExpired(error) || (!this.#task && uploads === UPLOADS_MAX)) throw error;
        await pause(UPLOAD_PAUSE_MS, this.#task?.signal());
      }
    }
  }

  /** The paths in a folder. A single file has one entry, without a path. */
  async list(file: FileRef): Promise<Api.TreeEntry[]> {
    const { entries, parts } = await Files.lookUp(this, file);
    for (const part of parts) entries.push(...(await this.list(part.file)));
    return entries;
  }

  /** The entries of a tree, or the parts of a large folder. Each part is a tree with entries. */
  static async lookUp(files: Files, file: FileRef): Promise<{ entries: Api.TreeEntry[]; parts: Part[] }> {
    if (!isFileRef(file)) throw invalid("file", "must be a file reference: { $file, bytes }");
    const body = await files.#read(`/files/${file.$file}`, { accepts_parts: true });
    const { entries, parts = [] } = JSON.parse(body.toString()) as Api.GetTreeResponse;
    checkListing(entries);
    return { entries, parts: parts.map(partOf) };
  }

  /** The content of a file, or of the file at `path` in a folder. */
  async read(file: FileRef, path = ""): Promise<Buffer> {
    const { entries, parts } = await Files.lookUp(this, file);
    const part = parts.findLast(({ firstPath }) => firstPath.compare(Buffer.from(path)) <= 0);
    if (part) return this.read(part.file, path);
    const entry = entries.find((one) => (one.path ?? "") === path && one.kind === "file");
    if (!entry) throw new HiveError("not_found", `the folder has no file ${JSON.stringify(path)}`, { field: "path" });
    const pieces = [];
    for (const hash of entry.pieces ?? []) pieces.push(await this.#piece(file, hash));
    return Buffer.concat(pieces);
  }

  /** Downloads a file or folder to a path that must not exist, and that appears only when it is whole. */
  async get(file: FileRef, destination: string): Promise<void> {
    if (await lstat(destination).catch(() => undefined)) {
      throw new HiveError("already_exists", `${destination} already exists`, { field: "destination" });
    }
    const { entries, parts } = await Files.lookUp(this, file);
    const root = join(dirname(destination), `.hive-${randomUUID()}.part`);
    await mkdir(isSingleFile(entries) ? dirname(root) : root, { recursive: true });
    try {
      const links = await this.#unpackAll(file, entries, root);
      for (const part of parts) links.push(...(await this.#unpackAll(part.file, await this.list(part.file), root)));
      // Links come last, so that no write goes through one, even where the file system ignores case.
      for (const { target = "", path = "" } of links) await symlink(target, join(root, path));
      await rename(root, destination);
    } catch (error) {
      await rm(root, { recursive: true, force: true });
      throw error;
    }
  }

  /** Writes the files and folders, and returns the links. */
  async #unpackAll(file: FileRef, entries: Api.TreeEntry[], root: string): Promise<Api.TreeEntry[]> {
    for (const { path = "", target = "" } of entries) for (const one of [path, target]) checkPath(one);
    const unpack = (entry: Api.TreeEntry) => this.#unpack(file, entry, join(root, entry.path ?? ""));
    const folders = entries.filter(({ kind }) => kind === "folder");
    const others = entries.filter(({ kind }) => kind !== "folder");
    await inParallel(folders, unpack, CALLS_AT_ONCE);
    await inParallel(others, unpack);
    return entries.filter(({ kind }) => kind === "link");
  }

  async #unpack(file: FileRef, entry: Api.TreeEntry, path: string): Promise<void> {
    await mkdir(entry.kind === "folder" ? path : dirname(path), { recursive: true });
    if (entry.kind !== "file") return;
    const target = await open(path, "wx", entry.is_executable ? 0o777 : 0o666);
    try {
      await target.writeFile(this.#pieces(file, entry));
    } finally {
      await target.close();
    }
  }

  async *#pieces(file: FileRef, entry: Api.TreeEntry): AsyncGenerator<Buffer> {
    for (const hash of entry.pieces ?? []) yield await this.#piece(file, hash);
  }

  async #piece(file: FileRef, hash: string): Promise<Buffer> {
    const data = await this.#read(`/files/${file.$file}/pieces/${hash}`);
    if (hashOf(data) !== hash) throw new HiveError("data_loss", `a piece of ${file.$file} was damaged on its way`);
    return data;
  }

  /** The hashes that the store lacks. All pieces go in one request, so a refused upload takes no space. */
  async #announce(pieces: Api.WantedPiece[]): Promise<string[]> {
    if (pieces.length === 0) return [];
    return (await this.#change<Api.WantPiecesResponse>("POST", "/pieces", { pieces })).missing;
  }

  async #change<Body>(method: string, path: string, body: unknown): Promise<Body> {
    return jsonOf(await this.#send({ method, path, body, isRepeatable: true }), this.#connection.url);
  }

  async #read(path: string, fields: Query = {}): Promise<Buffer> {
    const task = this.#task;
    if (task) {
      try {
        const query = { ...fields, attempt: task.attempt };
        return await this.#send({ method: "GET", path: `/tasks/${task.taskId}${path}`, query });
      } catch (error) {
        if (!hasCode(error, "permission_denied")) throw error; // the worker's credentials may be a client's, too
      }
    }
    return this.#send({ method: "GET", path, query: fields });
  }

  /** For a task, waits while the store is full or cannot be reached, until the task is stopped. */
  async #send(asked: Request, { heedsStopAtOnce = true } = {}): Promise<Buffer> {
    const request = { ...asked, allowsSlowLink: true };
    const task = this.#task;
    if (!task) return this.#connection.bytes(request);
    const reportsAt = performance.now() + QUIET_WAIT_MS;
    let reason = "";
    const onWait = ({ message }: HiveError) => {
      task.signal().throwIfAborted();
      if (message === reason || performance.now() < reportsAt) return;
      reason = message;
      task.report(`waiting for the file store: ${message}`);
    };
    try {
      return await this.#connection.bytes({ ...request, signal: heedsStopAtOnce ? task.signal() : undefined, onWait });
    } finally {
      if (reason) task.report("");
    }
  }
}

checkMethods("files", Files, {
  put: promises("source"),
  list: promises("file"),
  read: promises("file", "path"),
  get: promises("file", "destination"),
});
