// Kills the child processes of the handlers that still run when the process exits. Nothing else would ever end them.
import type { ChildProcess } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { currentScope } from "../durable/drivers/places.js";
import type { Attempt } from "./attempt.js";
import { currentAttempt } from "./executing.js";

/** For each child process, whether the handler or try that has started it still runs. */
const children = new Map<ChildProcess, () => boolean>();

function noteChild(message: unknown): void {
  const child = (message as { process: ChildProcess }).process;
  const [step, attempt] = [currentScope()?.step, currentAttempt() as Attempt | undefined];
  children.set(child, () => step?.isRunning ?? attempt?.phase === "running");
  child.once("close", () => children.delete(child));
}

/** A detached child leads a process group, and is meant to outlive its parent. */
function isDetached(pid: number): boolean {
  try {
    return process.kill(-pid, 0);
  } catch {
    return process.platform === "win32"; // there, all others end with their parent anyway
  }
}

function killChildren(): void {
  for (const [child, isOwned] of children) if (child.pid && isOwned() && !isDetached(child.pid)) child.kill("SIGKILL");
}

/** Covers the children that start from now on. */
export function killChildrenAtExit(): void {
  if (process.listeners("exit").includes(killChildren)) return;
  subscribe("child_process", noteChild);
  process.on("exit", killChildren);
}
