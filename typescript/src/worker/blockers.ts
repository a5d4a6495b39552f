// Lets the session thread find out whose code blocks the event loop. The first part of a handler or step is announced
// in shared memory, which works in every runtime. After an `await`, only an interrupt can tell, by the async context.
import { randomUUID } from "node:crypto";
import { runInThisContext } from "node:vm";
import { isMainThread } from "node:worker_threads";
import { currentScope, type StepTry } from "../durable/drivers/places.js";
import type { Link } from "../durable/links/link.js";
import { currentAttempt } from "./executing.js";
import type { Listed } from "./held_list.js";
import type { Blocker, HandlerName, Sighting } from "./session_protocol.js";
import type { Shared } from "./shared_memory.js";

/** Those of the probe itself, and of the expression that has called it. */
const OWN_FRAMES = 2;

export function handlerOf({ assignment: { task_id, attempt }, task }: Link, step?: StepTry): HandlerName {
  return { task_id, attempt, type: task.type, step: step?.name };
}

function blockerOf(link: Link, step?: StepTry): Blocker {
  if (!step || !Number.isFinite(step.hangsAt)) return handlerOf(link, step);
  return { ...handlerOf(link, step), graceLeftMs: step.hangsAt - performance.now(), record: step.timeoutRecord() };
}

export class Blockers {
  /** The key of the global symbol under which an interrupt finds the probe. Only the main thread can be interrupted. */
  readonly key = isMainThread ? `hive-orchestration.probe.${randomUUID()}` : undefined;
  readonly #root = runInThisContext("globalThis"); // a test runner may give this module another one
  readonly #typeIndexes: Map<string, number>;

  /** `services` identifies the worker among those of the process. */
  constructor(
    services: object,
    private readonly shared: Shared,
    types: readonly string[] = [],
  ) {
    this.#typeIndexes = new Map(types.map((type, index) => [type, index]));
    const probe = (): Sighting => {
      const stack = (new Error().stack ?? "")
        .split("\n")
        .slice(1 + OWN_FRAMES)
        .join("\n");
      const { step, activity } = currentScope() ?? {};
      const owner = activity?.owner as Link | undefined;
      if (step?.isRunning && owner?.services === services) return { stack, blocker: blockerOf(owner, step) };
      const attempt = currentAttempt() as Link | undefined;
      return { stack, blocker: attempt && blockerOf(attempt) };
    };
    if (this.key) Reflect.defineProperty(this.#root, Symbol.for(this.key), { value: probe, configurable: true });
  }

  /** Calls `code`, which runs a handler up to its first `await`. A text would cost too much for each task. */
  runHandler<Value>({ place, task }: Link & Listed, code: () => Value): Value {
    this.shared.noteCall(place, this.#typeIndexes.get(task.type));
    try {
      return code();
    } finally {
      this.shared.noteTurn();
      this.shared.noteCall();
    }
  }

  /** Calls `code`, which runs a step up to its first `await`. */
  runStep<Value>(link: Link, step: StepTry, code: () => Value): Value {
    this.shared.step.write(JSON.stringify(blockerOf(link, step)));
    try {
      return code();
    } finally {
      this.shared.noteTurn();
      this.shared.step.write("");
    }
  }

  close(): void {
    if (this.key) Reflect.deleteProperty(this.#root, Symbol.for(this.key));
  }
}
