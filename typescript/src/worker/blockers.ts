// Lets the session thread find out whose code blocks the event loop. The first part of a handler or step is announced
// in shared memory, which works in every runtime. After an `await`, an interrupt tells. The async context then
// gives a suspect, and the async stack shows whether that awaits the code: a shared queue's loop has the context of the
// task that has started it, but runs the work of all. A native call cannot be interrupted, so a hook also announces the
// owner of each callback.
import { randomUUID } from "node:crypto";
import { runInThisContext } from "node:vm";
import { isMainThread } from "node:worker_threads";
import { currentScope, type StepTry } from "../durable/drivers/places.js";
import type { Link } from "../durable/links/link.js";
import { currentAttempt } from "./executing.js";
import type { Listed } from "./held_list.js";
import { Owners } from "./owners.js";
import type { Blocker, HandlerName, Sighting } from "./session_protocol.js";
import type { Shared } from "./shared_memory.js";

/** The stack frames of the probe and its caller. */
const OWN_FRAMES = 2;
const AWAITER_MARK = "hiveSuspectedAwaiter";

type WithAwaiter = Pick<StepTry, "awaiter">;
type Attempt = Link & Listed & WithAwaiter;
type Owner = { link: Link; step?: StepTry };

export function handlerOf({ assignment: { task_id, attempt }, task }: Link, step?: StepTry): HandlerName {
  return { task_id, attempt, type: task.type, step: step?.name };
}

function blockerOf(link: Link, step?: StepTry, now = performance.now()): Blocker {
  if (!step || !Number.isFinite(step.hangsAt)) return handlerOf(link, step);
  return { ...handlerOf(link, step), graceLeftMs: step.hangsAt - now, record: step.timeoutRecord() };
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

function suspect({ awaiter }: WithAwaiter, link: Link, step?: StepTry): Blocker {
  return { ...blockerOf(link, step), isPresumed: !(awaiter && isAwaitedBy(awaiter)) };
}

export class Blockers {
  /** The key of the global symbol under which an interrupt finds the probe. Only the main thread can be interrupted. */
  readonly key = isMainThread ? `hive-orchestration.probe.${randomUUID()}` : undefined;
  readonly #root = runInThisContext("globalThis"); // a test runner may give this module another one
  readonly #typeIndexes: Map<string, number>;
  readonly owners = new Owners<Owner>((owner, isPresumed) => this.#announce(owner, isPresumed));
  #announced: { owner?: Owner; at: number } = { at: 0 };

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
      if (step?.isRunning && owner?.services === services) return { stack, blocker: suspect(step, owner, step) };
      const attempt = currentAttempt() as Attempt | undefined;
      return { stack, blocker: attempt && suspect(attempt, attempt) };
    };
    if (this.key) Reflect.defineProperty(this.#root, Symbol.for(this.key), { value: probe, configurable: true });
  }

  /** Calls `code`, which runs a handler up to its first `await`. Writes indexes, because JSON is too slow. */
  runHandler(attempt: Attempt, code: () => unknown): Promise<unknown> {
    this.shared.noteCall(attempt.place, this.#typeIndexes.get(attempt.task.type));
    try {
      return this.#await(attempt, undefined, code);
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
      return this.#await(link as Attempt, step, code);
    } finally {
      this.shared.noteTurn();
      this.shared.step.write("");
    }
  }

  close(): void {
    this.owners.turnOff();
    if (this.key) Reflect.deleteProperty(this.#root, Symbol.for(this.key));
  }

  #await(link: Attempt, step: StepTry | undefined, code: () => unknown): Promise<unknown> {
    const of = { owner: this.owners.isOn ? { link, step } : undefined };
    const awaiter = async () => {
      this.owners.enter(of); // only now, because nobody awaits this function's own promise yet
      try {
        return await code();
      } finally {
        of.owner = undefined;
      }
    };
    (step ?? link).awaiter = awaiter;
    const result = awaiter();
    this.owners.leave();
    return result;
  }

  #announce(owner: Owner | undefined, isPresumed: boolean): void {
    const link = owner?.link.current as Attempt;
    const at = this.shared.turnedAt; // the session thread counts a block from there
    if (!owner || (!owner.step && link.phase !== "running")) this.shared.noteResumed();
    else if (owner === this.#announced.owner && at === this.#announced.at) this.shared.noteResumed(isPresumed);
    else {
      this.#announced = { owner, at };
      this.shared.noteResumed(isPresumed, JSON.stringify(blockerOf(owner.step ? owner.link : link, owner.step, at)));
    }
  }
}
