// Ends the processes that handlers have started, when the worker's process ends in the middle of one. Only on Linux.
import { readdirSync, readFileSync } from "node:fs";

const TERMINATE_MS = 1000;
const LOOK_MS = 10;

/** Undefined if the process has ended, or there is no /proc. */
function orGone<Value>(look: () => Value): Value | undefined {
  try {
    return look();
  } catch {
    return undefined;
  }
}

function sessionOf(pid: number): string | undefined {
  const afterName = orGone(() => readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1));
  const [state, , , session] = afterName?.split(" ") ?? [];
  return state === "Z" || state === "X" ? undefined : session;
}

function childrenOf(pid: number): number[] {
  const threads = orGone(() => readdirSync(`/proc/${pid}/task`)) ?? [];
  const lists = threads.map((thread) => orGone(() => readFileSync(`/proc/${pid}/task/${thread}/children`, "utf8")));
  return lists.join(" ").match(/\d+/g)?.map(Number) ?? [];
}

/** Spares those that have detached into another session. SIGTERM comes first, so that they can clean up. Blocks. */
export function endChildren(): void {
  // A process whose parent has ended is no descendant any more, so the set is kept.
  const found = new Set([process.pid]);
  const session = sessionOf(process.pid);
  for (const signal of session ? ["SIGTERM", "SIGKILL"] : []) {
    const signaled = new Set([process.pid]);
    for (let leftMs = TERMINATE_MS; leftMs > 0; leftMs -= LOOK_MS) {
      for (const pid of found) {
        if (sessionOf(pid) !== session) found.delete(pid);
        else for (const child of childrenOf(pid)) found.add(child);
      }
      if (found.size === 1) return;
      for (const pid of found) if (!signaled.has(pid) && signaled.add(pid)) orGone(() => process.kill(pid, signal));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, LOOK_MS);
    }
  }
}
