// Tells which function, shield, branch or step the running code belongs to.
//
// An AsyncLocalStorage carries the scope, so step keys and shields work in every runtime. A hook adds what only Node.js
// shows: outside work, and the order of promises. It slows down all promises of the process, so it is enabled only
// while workflows run.
import { AsyncLocalStorage, AsyncResource, createHook, executionAsyncId, type HookCallbacks } from "node:async_hooks";
import { watchAwaits } from "../../base/interpreter.js";
import type { Logger } from "../../base/logger.js";
import type * as Api from "../../generated/api.js";
import { watchRequests } from "../checks/http_requests.js";
import { OutsideWaits } from "../checks/outside_waits.js";
import type { Branch, Call, Place } from "../machine/calls.js";
import { Restarting } from "./restarts.js";

const START = Symbol("hive.start");
const CONTEXT_TYPE = "HIVE_SCOPE";
/** How long hooks stay on without use. Switching them for every attempt would cost more than it saves. */
export const IDLE_MS = 1000;

type Carrier = { [START]?: number };

const storage = new AsyncLocalStorage<Scope | undefined>();
const promiseScopes = new WeakMap<object, Scope>();
const errorScopes = new WeakMap<object, Scope>();
/** The async hook, while scopes are followed. */
let hook: { disable(): void } | undefined;
let unwatchRequests = () => {};
/** Whether the hook has seen a promise. Other runtimes accept a hook, and call it rarely or never. */
let isHookWorking = false;
let hasWarnedOfHook = false;
let holders = 0;
let idleTimer: NodeJS.Timeout | undefined;
/** The id of the latest promise in any scope, and that of the first promise in its chain of `then`. */
let lastId = 0;
let lastStart = 0;
const backdated = { id: 0, start: 0 };

function onResource(asyncId: number, type: string, trigger: number, resource: object): void {
  if (type === CONTEXT_TYPE) return;
  const scope = storage.getStore();
  if (type === "PROMISE") {
    isHookWorking = true;
    if (!scope) return;
    if (trigger === executionAsyncId()) lastStart = asyncId; // it follows no other promise
    else if (trigger === backdated.id) lastStart = backdated.start;
    else if (trigger !== lastId) lastStart = trigger;
    lastId = asyncId;
    (resource as Carrier)[START] = lastStart;
  } else {
    scope?.outsideWaits?.addResource(asyncId, type, resource);
  }
}

/** Enables an async hook, and creates a promise, which a working hook sees at once. */
export function enableHook(callbacks: HookCallbacks): { disable(): void } {
  try {
    const created = createHook(callbacks);
    created.enable();
    void Promise.resolve();
    return created;
  } catch {
    return { disable() {} }; // the runtime has no hooks
  }
}

function disableIfIdle(): void {
  if (holders > 0) return;
  hook?.disable();
  hook = undefined;
  unwatchRequests();
}

/** Keeps the hook enabled, until {@link releaseHook} is called as often. */
function holdHook(): void {
  holders++;
  if (hook) return;
  hook = enableHook({ init: onResource });
  unwatchRequests = watchRequests((isPending) => storage.getStore()?.outsideWaits?.addRequest(isPending));
}

/** Disables the hook after an idle time. A hook that does not work slows down no promises, so it is left alone. */
function releaseHook(): void {
  if (--holders > 0 || !isHookWorking) return;
  idleTimer = unscoped(() => idleTimer?.refresh() ?? setTimeout(disableIfIdle, IDLE_MS).unref());
}

/** Says once per process which checks this runtime cannot offer. */
export function warnIfHookIsMissing(logger: Logger): void {
  if (!hook || isHookWorking || hasWarnedOfHook) return;
  hasWarnedOfHook = true;
  logger.warn(
    "this runtime does not fully support async_hooks.createHook, so the worker can miss timers and I/O outside " +
      "steps, and errors of promises that nobody awaits; keep such work in steps, and start branches with ctx.start",
  );
}

export function currentScope(): Scope | undefined {
  return storage.getStore();
}

/** The wait for the held end of the function that runs now. No step's body runs while an end is held. */
export function awaitHeldEnd(): Promise<void> | undefined {
  const scope = currentScope();
  return scope && !scope.step ? scope.activity.owner.replayer.confirmHeldEnd() : undefined;
}

/** A time that advances with each promise of a function, and with each reading. Without a working hook it stays 0. */
export function promiseClock(): number {
  void Promise.resolve();
  return lastId;
}

/** When a promise, or the first in its chain of `then`, was created. Infinity if that is unknown. */
export function startOf(promise: unknown): number {
  return (promise as Carrier | undefined)?.[START] ?? Number.POSITIVE_INFINITY;
}

/** Dates a new promise back to the `time` at which the work that it awaits began. Its next `then` inherits that. */
export function backdate<Result extends object>(promise: Result, time: number): Result {
  if (!isHookWorking || time >= startOf(promise)) return promise;
  backdated.id = startOf(promise);
  (promise as Carrier)[START] = backdated.start = lastStart = time;
  return promise;
}

/** The scope that {@link adopt} has given a promise. */
export function scopeOf(promise: object): Scope | undefined {
  return promiseScopes.get(promise);
}

/**
 * Remembers the scope of an error that a journal call gives to the function. That identifies the run in Bun, which
 * loses the async context of a rejection that one promise passes on to another.
 */
export function traceError(error: unknown, activity: Activity): void {
  if (!isHookWorking && error instanceof Error) errorScopes.set(error, activity.scope);
}

/**
 * Gives a promise the scope of the running code, or of its error, unless it has one. A listener for unhandled
 * rejections runs in the async context of the rejection.
 */
export function adopt(promise: object, error?: unknown): Scope | undefined {
  const scope = scopeOf(promise) ?? storage.getStore() ?? errorScopes.get(error as object);
  if (scope) promiseScopes.set(promise, scope);
  return scope;
}

/** Without a working hook, marks a rejected promise as handled once it is awaited. Bun emits no `rejectionHandled`. */
export function watchHandling(promise: object): void {
  if (!isHookWorking) watchAwaits(promise, () => scopeOf(promise)?.activity.noteHandled(promise));
}

/** Runs code of the SDK that function code has called. What it starts belongs to no scope. */
export function unscoped<Value>(run: () => Value): Value {
  return storage.getStore() ? storage.run(undefined, run) : run();
}

/** The current async context, with the program's AsyncLocalStorage values. */
export function captureContext(): AsyncResource {
  return new AsyncResource(CONTEXT_TYPE, { requireManualDestroy: true });
}

/** What the body of a step sees of its try. */
export interface StepTry {
  /** The step's name in messages. */
  readonly name: string;
  readonly stepKey: string;
  /** Whether it runs on beyond its record, so that its attempt starts no undo. */
  readonly holdsUpUndo: boolean;
  readonly call: Call;
  /** Whether the body has not ended yet. */
  readonly isRunning: boolean;
  readonly abortSignal: AbortSignal;
  /** When the body counts as hung if it still runs, by `performance.now()`. Infinity without a timeout or a stop. */
  readonly hangsAt: number;
  /** The function that awaits the body, by which a stack shows whether running code is the body's. */
  awaiter?: () => unknown;
  /** The record that would end the try with its timeout. Undefined if it has none, or is over. */
  timeoutRecord(): Api.JournalRecord | undefined;
  /** Appends to the task's stream. Throws if the value cannot be sent. */
  emit(value: unknown): void;
}

let lastShield = 0;

/** A part of one attempt's code, with all that it starts. */
export class Scope implements Place {
  readonly shields: readonly number[];
  readonly branches: readonly Branch[];
  readonly step: StepTry | undefined;

  constructor(
    readonly activity: Activity,
    parent?: Scope,
    { isShield, branches, step }: { isShield?: boolean; branches?: readonly Branch[]; step?: StepTry } = {},
  ) {
    const outer = parent ?? { shields: [], branches: [] };
    this.shields = isShield ? [...outer.shields, ++lastShield] : outer.shields;
    this.branches = branches ? [...outer.branches, ...branches] : outer.branches;
    this.step = step ?? parent?.step;
  }

  /** The list for outside work that starts in this scope. Undefined in a step, or if the code is not followed. */
  get outsideWaits(): OutsideWaits | undefined {
    return this.step || !this.activity.isFollowed ? undefined : this.activity.outsideWaits;
  }

  run<Value>(code: () => Value): Value {
    // Use a new context, or the program's `enterWith` would reach the caller, and through it other attempts.
    return captureContext().runInAsyncScope(() => storage.run(this, code));
  }
}

const followedWithoutHook = new Set<Activity>();

/** The workflows to which a promise without a scope may belong. */
export function suspects(): Activity[] {
  return [...followedWithoutHook];
}

/** All that the code of a workflow's attempt does beside its journal calls. */
export class Activity {
  readonly root: Scope = new Scope(this);
  readonly outsideWaits = new OutsideWaits(() => this.owner.noteHiddenTimer());
  readonly #unhandled = new Map<object, unknown>();
  isFollowed = false;
  #hasEnded = false;

  constructor(
    public owner: {
      readonly replayer: {
        bug(message: string): void;
        confirmHeldEnd(): Promise<void> | undefined;
        readonly races: { noteJoined(): void };
      };
      /** Gets an error that cannot be passed to the function. */
      logBranchError(error: unknown): void;
      /** Whether the function has ended, and a branch's cleanup has then thrown this error. */
      isFailedCleanup(error: unknown): boolean;
      /** A restart has ended a branch that nobody awaits. */
      noteStrayRestart(): void;
      /** An unreferenced timer has settled a promise. */
      noteHiddenTimer(): void;
    },
  ) {}

  /** The scope of the running code, or the root if that code was not followed. */
  get scope(): Scope {
    const scope = currentScope();
    return scope?.activity === this ? scope : this.root;
  }

  /** The errors of branches that nobody has handled so far, by their promises. */
  get unhandled(): ReadonlyMap<object, unknown> {
    return this.#unhandled;
  }

  /** Whether the code has left no outside work and no unhandled error. */
  get isIdle(): boolean {
    return this.#unhandled.size === 0 && this.outsideWaits.isEmpty;
  }

  /** Hands the code over to another attempt, which continues it in memory. */
  resume(owner: Activity["owner"]): void {
    this.owner = owner;
    this.#hasEnded = false;
    this.follow();
  }

  /** Begins to track this code's scopes and outside work. */
  follow(): void {
    if (this.isFollowed || this.#hasEnded) return;
    this.isFollowed = true;
    holdHook();
    if (!isHookWorking) followedWithoutHook.add(this);
  }

  unfollow(): void {
    if (!this.isFollowed) return;
    this.isFollowed = false;
    followedWithoutHook.delete(this);
    this.outsideWaits.clear();
    releaseHook();
  }

  /** Stops tracking, and logs the unhandled errors, except in a suspended function, whose replay may handle them. */
  end(isSuspended: boolean): void {
    this.#hasEnded = true;
    this.unfollow();
    if (!isSuspended) for (const error of this.#unhandled.values()) this.owner.logBranchError(error);
    this.#unhandled.clear();
  }

  /** Makes a branch's failed cleanup count as unhandled, even if the branch has lost a race that ignores its errors. */
  watchCleanup(branch: Promise<unknown>): void {
    branch.catch((error) => {
      if (this.owner.isFailedCleanup(error)) this.noteRejection(branch, error);
    });
  }

  noteHandled(promise: object): void {
    this.#unhandled.delete(promise);
  }

  noteRejection(promise: object, error: unknown): void {
    if (error instanceof Restarting) this.owner.noteStrayRestart();
    else if (this.#hasEnded) this.owner.logBranchError(error);
    else this.#unhandled.set(promise, error);
  }
}
