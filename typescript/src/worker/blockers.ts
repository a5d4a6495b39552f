// Lets the session thread find out whose code blocks the event loop. The first part of a handler or step is announced
// in shared memory, which works in every runtime. After an `await`, only an interrupt can tell. The async context then
// gives a suspect, and the async stack shows whether that awaits the code: a shared queue's loop has the context of the
// task that has started it, but runs the work of all.
import { randomUUID } from "node:crypto";
import { runInThisContext } from "node:vm";
import { isMainThread } from "node:worker_threads";
import { currentScope, type StepTry } from "../durable/drivers/places.js";
import type { Link } from "../durable/links/link.js";
import { currentAttempt } from "./executing.js";
import type { Listed } from "./held_list.js";
import type { Blocker, HandlerName, Sighting } from "./session_protocol.js";
import type { Shared } from "./shared_memory.js";

/** The stack frames of the probe and its caller. */
const OWN_FRAMES = 2;
const AWAITER_MARK = "hiveSuspectedAwaiter";

type Attempt = Link & Listed & { readonly context: object };

export function handlerOf({ assignment: { task_id, attempt }, task }: Link, step?: StepTry): HandlerName {
  return { task_id, attempt, type: task.type, step: step?.name };
}

function blockerOf(link: Link, step?: StepTry): Blocker {
  if (!step || !Number.isFinite(step.hangsAt)) return handlerOf(link, step);
  return { ...handlerOf(link, step), graceLeftMs: step.hangsAt - performance.now(), record: step.timeoutRecord() };
}

/** Whether the running code is what `awaiter` waits for. A stack shows only names, so it gets its own for a moment. */
function isAwaitedBy(awaiter: () => unknown): boolean {
  const [{ name }, { stackTraceLimit }] = [awaiter, Error];
  Reflect.defineProperty(awaiter, "name", { value: AWAITER_MARK });
  Reflect.set(Error, "stackTraceLimit", Number.POSITIVE_INFINITY);
  try {
    return String(new Error().stack).includes(AWAITER_MARK);
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
    Reflect.defineProperty(awaiter, "name", { value: name });
  }
}

export class Blockers {
  /** The key of the global symbol under which an interrupt finds the probe. Only the main thread can be interrupted. */
  readonly key = isMainThread ? `hive-orchestration.probe.${randomUUID()}` : undefined;
  readonly #root = runInThisContext("globalThis"); // a test runner may give this module another one
  readonly #typeIndexes: Map<string, number>;
  /** The function that awaits each try, and each handler by its `ctx`, which the attempts of a kept entity share. */
  readonly #awaiters = new WeakMap<object, () => unknown>();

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
      if (step?.isRunning && owner?.services === services) return { stack, blocker: this.#suspect(step, owner, step) };
      const attempt = currentAttempt() as Attempt | undefined;
      return { stack, blocker: attempt && this.#suspect(attempt.context, attempt) };
    };
    if (this.key) Reflect.defineProperty(this.#root, Symbol.for(this.key), { value: probe, configurable: true });
  }

  /** Calls `code`, which runs a handler up to its first `await`. Writes indexes, because JSON is too slow. */
  runHandler({ place, task, context }: Attempt, code: () => unknown): Promise<unknown> {
    this.shared.noteCall(place, this.#typeIndexes.get(task.type));
    try {
      return this.#await(context, code);
    } finally {
      this.shared.noteTurn();
      this.shared.noteCall();
    }
  }

  /** Calls `code`, which runs a step up to its first `await`. */
  runStep(link: Link, step: StepTry, code: () => unknown): Promise<unknown> {
    this.shared.noteTurn(); // or an earlier computation would count against the step's timeout
    this.shared.step.write(JSON.stringify(blockerOf(link, step)));
    try {
      return this.#await(step, code);
    } finally {
      this.shared.noteTurn();
      this.shared.step.write("");
    }
  }

  close(): void {
    if (this.key) Reflect.deleteProperty(this.#root, Symbol.for(this.key));
  }

  #await(key: object, code: () => unknown): Promise<unknown> {
    const awaiter = async () => await code();
    this.#awaiters.set(key, awaiter);
    return awaiter();
  }

  #suspect(key: object, link: Link, step?: StepTry): Blocker {
    const awaiter = this.#awaiters.get(key);
    return { ...blockerOf(link, step), isPresumed: !(awaiter && isAwaitedBy(awaiter)) };
  }
}
