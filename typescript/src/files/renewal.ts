// A node removes an upload that nothing names, and then takes its reference for ordinary data. So the JSON that goes to
// a node is searched for the uploads of this process, and each is announced again.
import type * as Api from "../generated/api.js";
import type { FileRef } from "../base/values.js";
import type { Settings } from "../http/settings.js";

const NAMED = /"(?:\$file|tree)":"([0-9a-f]{64})"/g;
/** Half of the shortest `files.hold_ms`. */
const TRUSTED_MS = 500;

/** What is needed to repeat an upload to the nodes at `urls`, without reading what they still have. */
export interface Upload {
  readonly tree: string;
  readonly entries: Api.TreeEntry[];
  urls: readonly string[];
  /** Bytes are not kept alive for this. */
  source: string | WeakRef<Uint8Array>;
  renewedAt: number;
  /** A renewal counts only for these credentials, because a token with a scope cannot name the uploads of another. */
  renewedBy: Settings;
}

const byReference = new WeakMap<FileRef, Upload>();
const byTree = new Map<string, WeakRef<Upload>>();
const collected = new FinalizationRegistry<string>((tree) => {
  if (!byTree.get(tree)?.deref()) byTree.delete(tree);
});

/** Remembers an upload for as long as the program keeps a reference that `put` returned for it. */
export function remember(file: FileRef, upload: Upload): void {
  const known = byTree.get(upload.tree)?.deref();
  byReference.set(file, known ? Object.assign(known, upload) : upload);
  if (known) return;
  byTree.set(upload.tree, new WeakRef(upload));
  collected.register(upload, upload.tree);
}

export function noteRenewal(upload: Upload, beganAt: number, caller: Settings): void {
  upload.renewedAt = beganAt;
  upload.renewedBy = caller;
}

export function hasUploads(): boolean {
  return byTree.size > 0;
}

export function isUpload(tree: string): boolean {
  return byTree.get(tree)?.deref() !== undefined;
}

export function isDue({ renewedAt, renewedBy }: Upload, { token, tokenFile, tls }: Settings): boolean {
  const isSameCaller =
    renewedBy.token === token && renewedBy.tokenFile === tokenFile && renewedBy.tls?.certificate === tls?.certificate;
  return !isSameCaller || performance.now() - renewedAt > TRUSTED_MS;
}

/** The uploads that a JSON text names, or none if they have all just been renewed. */
export function dueIn(text: string | undefined, connection: { readonly caller: Settings }): Upload[] {
  if (!text || !hasUploads()) return [];
  const named = new Set<Upload>();
  for (const [, tree] of text.matchAll(NAMED)) {
    const upload = byTree.get(tree as string)?.deref();
    if (upload) named.add(upload);
  }
  return [...named].some((upload) => isDue(upload, connection.caller)) ? [...named] : [];
}
