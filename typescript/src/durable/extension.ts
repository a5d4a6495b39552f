// All that entities and batches may use of the runtime, beside the context's public calls.
import type { Duration } from "../base/duration.js";
import type { Raw } from "../base/json.js";
import { isBug } from "./checks/bugs.js";
import { Scope, scopeOf } from "./drivers/places.js";
import type { Replayer } from "./drivers/replayer.js";
import { Pending } from "./event_loop/pending.js";
import { Branch, Call, Group, type Wait } from "./machine/calls.js";
import type { Machine } from "./machine/core.js";
import { type BatchEnd, Claim, countByName } from "./machine/signals.js";
import type { MachineState } from "./machine/state.js";
import type { PausePoint } from "./machine/suspension.js";
import type { SeenValues } from "./results/seen_values.js";
import { failedNumber } from "./results/values.js";
import { waitMs } from "./rules.js";

export { checkName, Key, withSuffix } from "./entries.js";
export type { ContextCalls } from "./api/context_calls.js";
export { batches, type Started } from "./api/handles.js";
export type { RunInput } from "./api/inputs.js";
export { flawOf, misfitSignal, withdrawal } from "./results/values.js";
export { encodeReply, type IncomingRequest } from "./api/requests.js";
export { Restarting } from "./drivers/restarts.js";
export { formOf, hasFields, partOf } from "./results/seen_forms.js";
export { Branch, type Call, Claim, countByName };

/** Like `ctx.shield`, but it can be entered again. Code inside can cancel the calls of earlier visits. */
export class Shield {
  readonly #replayer: Replayer;
  readonly #scope: Scope;

  constructor(replayer: Replayer, outer: Scope) {
    this.#replayer = replayer;
    this.#scope = new Scope(outer.activity, outer, { isShield: true });
  }

  run(code: () => Promise<void>): Promise<void> {
    const count = (change: 1 | -1) => this.#replayer.tell((machine) => machine.countShield(change));
    count(1);
    return this.#scope.run(code).finally(() => count(-1));
  }

  /** Stops watching the waits in this shield, as a suspension does, or they would hold up the function's end. */
  abandon(): void {
    const isInside = (wait: Wait): boolean =>
      wait instanceof Group ? wait.members.some(isInside) : wait.shield === this.#scope.shields.at(-1);
    for (const root of [...this.#replayer.machine.awaited].filter(isInside)) this.#replayer.unwatch(root);
  }
}

export class Runtime {
  readonly #replayer: Replayer;

  constructor(replayer: Replayer) {
    this.#replayer = replayer;
  }

  /** For questions about the journal and the function. */
  get machine(): MachineState & Pick<Machine, "isReplaying" | "isResumed"> {
    return this.#replayer.machine;
  }

  get streamBytes(): number {
    return this.#replayer.steps.streamBudget.usedBytes;
  }

  /** Whether replays are worth avoiding by an early restart. False in tests and dry runs. */
  get areReplaysCostly(): boolean {
    return this.machine.policy.mode === "worker";
  }

  get seen(): SeenValues {
    return this.#replayer.seen;
  }

  /** How often the run has restarted. */
  get generation(): number {
    return this.#replayer.link.assignment.journal?.generation ?? 0;
  }

  /** Whether the function has ended, or has asked for a restart. */
  get isEnding(): boolean {
    return Boolean(this.machine.fate ?? this.#replayer.restart.report);
  }

  // Calls and branches

  /**
   * Records a completed step without running anything. `isQuiet`: another record follows, which brings the news.
   * `droppedMessage` tells the node of a signal that has failed for good.
   */
  record(
    name: string,
    value: Raw | undefined,
    how: { isRejection: boolean; isQuiet: boolean; droppedMessage?: string },
  ): Promise<void> {
    const fingerprint = how.isRejection ? "rejection" : "state";
    const body = { step: { outcome: "completed" as const, value, dropped_message: how.droppedMessage } };
    const call = this.#replayer.call({ kind: "step", name, body, fingerprint, isAnswer: true, isQuiet: how.isQuiet });
    return Pending.of(this.#replayer, call, () => undefined);
  }

  /** Checks a duration as the context's waits do. */
  waitMs(duration: Duration | undefined, field: string): number | undefined {
    return waitMs(duration, field);
  }

  /** Waits for all or the first of these calls, and ignores their outcomes. */
  waitFor(calls: readonly Call[], { isAll }: { isAll: boolean }): Promise<undefined> {
    return new Pending(this.#replayer, new Group(calls, isAll), () => undefined);
  }

  /** Runs code whose calls belong to these branches. `what` names the caller in messages. */
  runIn<Value>(what: string, branches: readonly Branch[], code: () => Value): Value {
    const outer = this.#replayer.scopeFor(what);
    return new Scope(outer.activity, outer, { branches }).run(code);
  }

  newShield(what: string): Shield {
    return new Shield(this.#replayer, this.#replayer.scopeFor(what));
  }

  /** The call whose failure an error stands for. */
  failedCall(error: unknown): Call | undefined {
    const number = failedNumber(error, false);
    return number ? this.machine.calls.findLast((call) => call.number === number) : undefined;
  }

  cancel(branch: Branch): void {
    this.#replayer.cancel(branch);
  }

  /** Returns the unhandled errors of a branch, which then count as handled. A bug stays, and so parks the run. */
  takeFailures(branch: Branch): unknown[] {
    const { activity } = this.#replayer.link;
    const failures = [...activity.unhandled].filter(
      ([promise, error]) => !isBug(error, undefined) && scopeOf(promise)?.branches.includes(branch),
    );
    for (const [promise] of failures) activity.noteHandled(promise);
    return failures.map(([, error]) => error);
  }

  // Claims on signals

  /** Makes a promise of the context a part of a batch. Returns its call, unless that was refused. */
  claim(promise: Promise<unknown>, claim: Claim): Call | undefined {
    const call = promise instanceof Pending ? promise.wait : undefined;
    if (!(call instanceof Call && call.isAdmitted)) return undefined;
    this.#replayer.tell((machine) => machine.claim(call, claim));
    return call;
  }

  /** Ends a batch. Unless it has returned, the next waits get its signals again. */
  endBatch(claim: Claim, end: BatchEnd): void {
    this.#replayer.tell((machine) => machine.endBatch(claim, end));
  }

  /** Notes that the batch with this last wait may have lost a race. Another wait for its signals then parks the run. */
  noteIgnored(call: Call): void {
    this.#replayer.races.noteIgnored(call);
  }

  // The attempt

  /** Whether the run is pinned to a version that waits for its last runs to leave. */
  get isVersionDraining(): boolean {
    return Boolean(this.#replayer.link.assignment.is_version_draining);
  }

  /** Whether an error that the function does not catch calls for a fix of its code. */
  isBug(error: unknown): boolean {
    return isBug(error, this.#replayer.link.task.config.retryIf);
  }

  /** Ends the attempt with a bug, whatever the function catches. */
  refuse(message: string): never {
    return this.#replayer.refuse(message);
  }

  /** Reports a wrong idea of the state as a bug. */
  noteMisreading(message: string): void {
    this.#replayer.noteMisreading(message);
  }

  /** Sets the one listener that is called right before the function gets a result. */
  onDelivery(listener: (() => void) | undefined): void {
    this.#replayer.onDelivery = listener;
  }

  /** Notes that the function serves messages, so that a bug parks the run even if it has recorded nothing. */
  expectRequests(): void {
    this.#replayer.tell((machine) => machine.noteServing());
  }

  /** Whether the worker will soon have to drop entities that it keeps. */
  get isMemoryShort(): boolean {
    return this.#replayer.link.services.isMemoryShort ?? false;
  }

  /** Lets the function stay in memory if it is suspended while it awaits only this call. See {@link PausePoint}. */
  allowPause(promise: Promise<unknown>, reply?: PausePoint["reply"]): void {
    if (promise instanceof Pending) this.#replayer.tell((machine) => machine.allowPause({ wait: promise.wait, reply }));
  }

  /**
   * Offers the slot to other tasks, after each message. On a full worker, the next wait may then suspend even if it has
   * a result.
   */
  offerSlot(): void {
    this.#replayer.tell((machine) => machine.offerSlot(performance.now(), this.#replayer.link.services.isFull()));
  }

  /** Sets the one listener that is called if the function is suspended with nothing left to do. */
  onSuspension(listener: (() => void) | undefined): void {
    this.#replayer.onSuspension(listener);
  }

  /** Warns of the run's state, also in a replay. A dry run judges only the code, so it ignores this. */
  warn(message: string): void {
    if (this.machine.policy.mode !== "dry") this.#replayer.link.warn(message);
  }
}
