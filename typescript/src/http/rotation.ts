// Tells the refusals that a new token causes for a moment from those that last.
import { lstatSync, statSync } from "node:fs";
import type { HiveError } from "../base/errors.js";
import type { Settings } from "./settings.js";

/** A worker notices new credentials within a quarter of its grace. */
const HANDOVER_MS = 60_000;
const PART_OF_TASK = /^\/tasks\/[^/]+\//;
/** A refusal of these would fail a running task for good. */
const TRANSFER = /^(\/tasks\/[^/]+)?\/(files|pieces|inputs)(\/|$)/;

function isNew(path: string | undefined): boolean {
  try {
    return path !== undefined && Date.now() - Math.max(statSync(path).ctimeMs, lstatSync(path).ctimeMs) < HANDOVER_MS;
  } catch {
    return false;
  }
}

/** Whether a worker may have read from its own task with credentials that it has not registered with yet. */
export function awaitsRegistration(refusal: HiveError, path: string, { token, tokenFile, tls }: Settings): boolean {
  if (!refusal.message.startsWith("no worker of ") || !PART_OF_TASK.test(path)) return false;
  return (!token && isNew(tokenFile)) || isNew(tls?.certificate);
}

/** Whether a request with the token of a file should wait for a new token there. */
export function awaitsRenewal({ message }: HiveError, path: string, wasAccepted: boolean): boolean {
  if (message === "the JWT has expired") return true;
  return wasAccepted && message === "the token is unknown, revoked or expired" && TRANSFER.test(path);
}
