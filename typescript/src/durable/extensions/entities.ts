// Implements `ctx.serve`, the loop of an entity. It records only what the context's other calls record.
import { optionsOf } from "../../base/arguments.js";
import { type DurationText, milliseconds } from "../../base/duration.js";
import { hasCode, invalid } from "../../base/errors.js";
import { isPlain, isRecord, parse, Raw } from "../../base/json.js";
import type { Schema } from "../../base/values.js";
import { failureOf, TaskError } from "../../reports/failures.js";
import {
  Branch,
  checkName,
  countByName,
  encodeReply,
  type ContextCalls,
  flawOf,
  type IncomingRequest,
  Restarting,
  type RunInput,
  type Runtime,
  type Shield,
} from "../extension.js";
import { halfDone, isDeliberate, isRefusal, keepSignal, Misfit } from "./entity_failures.js";
import { withDefaults } from "./entity_input.js";
import { EntityRecords, type Outcome } from "./entity_records.js";
import { EntityRestarts } from "./entity_restarts.js";
import {
  addedFields,
  bytesBesideState,
  checkHandOver,
  checkRoom,
  checkState,
  nextInput,
  stateOf,
  stateText,
  upgraded,
} from "./entity_state.js";
import { HandlerWork } from "./handler_work.js";
import { PassedState } from "./passed_state.js";
import { removeTraps, setTraps } from "./stale_reads.js";

const UNHANDLED_NAMES_MAX = 20;

/** What an entity needs of its context. */
type Calls = ContextCalls & {
  readonly taskId: string;
  readonly shouldRestart: boolean;
  log(text: string, stream: "stderr"): void;
};

interface Attempt {
  readonly payload: RunInput;
  readonly runtime: Runtime;
  /** The function's own context, which the handlers get. */
  readonly context: object;
  readonly restart: (input: object) => Promise<never>;
}

type Handle<State, Value, Ctx> = (state: State, value: Value, ctx: Ctx) => unknown;

// biome-ignore lint/suspicious/noExplicitAny: a handler without a schema declares the type of its value itself
type Unchecked = any;

/** An entity's handlers by name. With a schema, a value that does not fit is rejected before the handler runs. */
export type Handlers<State, Values, Ctx> = {
  [Name in keyof Values]:
    | Handle<State, Unchecked, Ctx>
    | { schema: Schema<unknown, Values[Name]>; handle: Handle<State, Values[Name], Ctx> };
};

/** When an entity's `ctx.serve` returns, and how often it restarts with an empty journal. */
export interface ServeOptions {
  /**
   * After this long without a request or signal, `serve` returns the state. Save it, because the next message starts a
   * new run with the initial state. Default: it never returns.
   */
  idle?: DurationText;
  /** Also restarts after so many messages. This suits handlers that are slow to replay. */
  restartEvery?: number;
}

export const SERVE_OPTIONS = optionsOf<ServeOptions>()(["idle", "restartEvery"]);

interface Route {
  schema?: Schema;
  handle: Handle<object, unknown, unknown>;
}

function routesOf(handlers: unknown): Map<string, Route> {
  if (!isRecord(handlers) || !isPlain(handlers) || Object.keys(handlers).length === 0) {
    throw invalid("handlers", "must be a plain object with at least one handler");
  }
  const routes = new Map<string, Route>();
  for (const [name, handler] of Object.entries(handlers)) {
    checkName(name);
    const route = (typeof handler === "function" ? { handle: handler.bind(handlers) } : handler) as Route;
    if (typeof route?.handle !== "function" || (route.schema !== undefined && !route.schema?.["~standard"])) {
      throw invalid(`handlers.${name}`, "must be a function, or { schema, handle }");
    }
    routes.set(name, route);
  }
  return routes;
}

/**
 * Warns of waiting messages that have no handler. Call this before a suspension or a restart, when other branches have
 * taken their signals.
 */
function warnOfUnhandled(runtime: Runtime, routes: Map<string, Route>): void {
  const unhandled = [...countByName(runtime.machine.untakenSignals())].filter(([name]) => !routes.has(name));
  for (const [name, count] of unhandled.sort((left, right) => right[1] - left[1]).slice(0, UNHANDLED_NAMES_MAX)) {
    const advice = "add a handler, because the entity refuses all messages once 10,000 or 32 MiB are waiting";
    runtime.warn(`ctx.serve has no handler for ${name}, so its messages pile up: ${count}; ${advice}`);
  }
}

class Entity {
  readonly runtime: Runtime;
  readonly payload: RunInput;
  readonly restart: Attempt["restart"];
  readonly #context: unknown;
  readonly #otherBytes: number;
  /** The state after the last message that succeeded. Each handler gets a new copy, as it would after a restart. */
  text: string;
  readonly records: EntityRecords;
  readonly work: HandlerWork;
  /** The fields that the initial state has gained since it was recorded. */
  #added: [string, unknown][] = [];

  constructor(
    readonly ctx: Calls,
    { runtime, payload, context, restart }: Attempt,
    readonly passed: PassedState,
    readonly routes: Map<string, Route>,
  ) {
    this.runtime = runtime;
    this.payload = payload;
    this.restart = restart;
    this.#context = context;
    this.#otherBytes = bytesBesideState(payload);
    this.records = new EntityRecords(runtime);
    this.work = new HandlerWork(runtime, (message) => ctx.log(`hive: ${message}`, "stderr"));
    this.text = passed.text;
  }

  /** Waits for the next message. If the idle time or a drain comes first, returns that after the handlers' work. */
  async next(idle: DurationText | undefined, restarts: EntityRestarts): Promise<IncomingRequest | "idle" | "drain"> {
    const { ctx, work } = this;
    const first = await this.#within(idle, restarts);
    let request: typeof first | undefined = first;
    while (typeof request !== "object") {
      work.review();
      if (work.isEmpty) return first;
      request = await (await ctx.first([...this.#waits(), ctx.start(work.nextResult())])).result();
      if (!request && work.awaited.length > 0) request = await this.#within(0); // branches make their next calls
    }
    return request;
  }

  #waits() {
    return this.records.nextNames([...this.routes.keys()]).map((name) => this.ctx.start(this.ctx.request(name)));
  }

  async #within(idle?: DurationText, restarts?: EntityRestarts): Promise<IncomingRequest | "idle" | "drain"> {
    const { ctx } = this;
    const waits = this.#waits();
    const timer = idle === undefined ? undefined : ctx.start(ctx.sleep("idle", idle));
    const drainName = restarts?.drainSleepName;
    const drain = drainName ? ctx.start(ctx.sleep(drainName, 0)) : undefined;
    const timers = [timer, drain].filter((one) => one !== undefined);
    const race = ctx.first([...waits, ...timers]);
    if (restarts) this.runtime.allowPause(race);
    const winner = await race;
    for (const one of timers) one.cancel();
    return (await winner.result()) ?? (winner === drain ? "drain" : "idle");
  }

  /**
   * Handles one message, and waits until its state and answer are recorded. `onlyWaitsNext` tells whether the entity
   * will then do nothing but wait for another message.
   */
  async handle(request: IncomingRequest, onlyWaitsNext: () => boolean): Promise<void> {
    const { ctx, runtime, records } = this;
    records.noteMessage(request.name);
    if (!records.text) await this.#begin();
    const mayDrop = records.checkDrop();
    const { answer } = await this.#apply(request, mayDrop);
    if (!mayDrop && onlyWaitsNext()) {
      runtime.allowPause(answer, { request: records.key, names: [...this.routes.keys()] });
    }
    await answer;
    await records.wait();
    if (mayDrop) await ctx.signal(records.dropSignal); // or it would move on through every restart
  }

  /** Runs the handler, and begins to record the state and the answer. */
  async #apply(request: IncomingRequest, mayDrop: boolean): Promise<{ answer: Promise<void> }> {
    const { ctx, runtime, records } = this;
    let reply: unknown;
    let text: string;
    // The sender of a request learns of its failure, but that of a signal relies on the entity.
    const persists = !request.expectsReply;
    const branch = new Branch({ isMessage: true, sparesDetached: true });
    try {
      const run = () => this.#run(request, { keepsRefusal: mayDrop || !persists });
      const [state, result] = await runtime.runIn("ctx.serve", [this.work.branch, branch], run);
      reply = request.expectsReply ? encodeReply(result) : undefined;
      text = stateText(state);
      checkRoom(this.#otherBytes, text, this.text);
      if (text !== this.text) await checkState(this.payload, text, records.saved("state") === undefined);
      ctx.publish("state", new Raw(text)); // throws if it is too large
    } catch (error) {
      if (!isRefusal(error, runtime)) throw error;
      const mustKeep = persists && !mayDrop && records.saved("state") === undefined && !isDeliberate(error, runtime);
      const dropCommand = `hivectl task signal ${ctx.taskId} ${records.dropSignal} && hivectl task retry ${ctx.taskId}`;
      if (mustKeep) keepSignal(`signal ${records.title}`, error as Error, runtime, dropCommand);
      // The handler's other branches have only its copy of the state, but must not act on a rejected message.
      runtime.cancel(branch);
      const message = (error instanceof Error && error.message) || failureOf(error).message;
      if (!request.expectsReply) ctx.log(`hive: the signal ${request.name} has failed: ${message}`, "stderr");
      const remark = halfDone(error, branch, runtime);
      await this.#settle(request, undefined, { rejection: message, remark });
      return { answer: request.reject(remark ? `${message} (${remark})` : message) };
    }
    await this.#settle(request, text);
    return { answer: request.reply(reply) };
  }

  /** Records the initial state before the first message, or restores the one that an earlier attempt has recorded. */
  async #begin(): Promise<void> {
    const saved = this.records.saved("initial");
    if (saved && saved !== this.text) {
      this.#added = addedFields(this.text, saved);
      this.text = await upgraded(this.payload, saved, this.#added);
      this.passed.update(this.text);
    }
    this.records.record("initial", this.text);
  }

  /**
   * Sets and records the state after a message. A state that an earlier attempt has recorded wins over the handler's
   * result `text`, which is undefined after a rejection.
   */
  async #settle({ expectsReply }: IncomingRequest, text: string | undefined, outcome?: Outcome): Promise<void> {
    const saved = this.records.saved("state");
    if (saved === undefined || saved === text) this.text = text ?? this.text;
    else if (saved !== null) this.text = await upgraded(this.payload, saved, this.#added);
    this.passed.update(this.text);
    if (this.text !== text) this.ctx.publish("state", new Raw(this.text));
    this.records.record("state", this.text, { ...outcome, hasReply: expectsReply });
  }

  /** Checks the value, and runs the handler on a copy of the state. Returns the new state and the handler's result. */
  async #run(request: IncomingRequest, { keepsRefusal }: { keepsRefusal: boolean }): Promise<[object, unknown]> {
    const route = this.routes.get(request.name) as Route;
    let { value } = request;
    const flaw = flawOf(value);
    if (flaw) throw new TaskError(`the value ${flaw}`);
    if (route.schema) {
      const source = { id: this.records.number, field: "value", keepsRefusal };
      value = await this.runtime.seen.parse(route.schema, value, source).catch((error) => {
        throw hasCode(error, "invalid_argument") ? new Misfit(error.message) : error;
      });
    }
    const state = parse(this.text) as object;
    let result: unknown;
    try {
      if (this.records.saved("state") === undefined) this.#watchStaleReads(request.name);
      result = await route.handle(state, value, this.#context);
    } finally {
      removeTraps();
      this.runtime.onDelivery(undefined);
    }
    if (!this.passed.isChanged && !this.passed.takeLostChange()) return [state, result];
    const problem = "changes the object that was passed to ctx.serve, which is only for reading";
    throw invalid(`handlers.${request.name}`, problem, "change the handler's first parameter instead");
  }

  /** Reports the handler's first read of an outdated part of the object that was passed to `ctx.serve`. */
  #watchStaleReads(name: string): void {
    const { runtime } = this;
    const parts = this.passed.staleParts();
    if (parts.length === 0) return;
    const onRead = () => {
      runtime.onDelivery(undefined);
      runtime.noteMisreading(
        `the handler of ${name} reads a part of the state from before ctx.serve, which is stale; read the handler's ` +
          "first parameter instead, or pass ctx.serve a structuredClone of a constant that handlers read",
      );
    };
    const watch = () => setTraps(parts, onRead);
    watch();
    runtime.onDelivery(() => void Promise.resolve().then(watch));
  }
}

export async function serveEntity(
  ctx: Calls,
  attempt: Attempt,
  state: object,
  handlers: unknown,
  { idle, restartEvery }: ServeOptions,
): Promise<object> {
  milliseconds(idle, "idle");
  if (restartEvery !== undefined && !(Number.isInteger(restartEvery) && restartEvery >= 1)) {
    throw invalid("restartEvery", "must be an integer from 1");
  }
  const routes = routesOf(handlers);
  const { runtime } = attempt;
  let { payload } = attempt;
  if (payload.schema && stateOf(payload.stored) !== undefined) runtime.seen.releaseState();
  let passed: PassedState;
  try {
    passed = new PassedState(state, attempt.context);
    if (passed.isFirstUse) await checkHandOver(payload, state);
    payload = await withDefaults(payload, runtime);
  } catch (error) {
    if (stateOf(payload.stored) !== undefined) runtime.expectRequests();
    throw error;
  }
  runtime.onSuspension(() => warnOfUnhandled(runtime, routes));
  // A cancel must come between messages. After a handler's cleanup, the node would refuse to continue the entity.
  const shield = runtime.newShield("ctx.serve");
  try {
    await serveMessages(new Entity(ctx, { ...attempt, payload }, passed, routes), { idle, restartEvery }, shield);
    return state;
  } catch (error) {
    if (error instanceof Restarting || !runtime.isBug(error)) shield.abandon();
    throw error;
  } finally {
    runtime.onSuspension(undefined);
    passed.checkIsOwn();
  }
}

async function serveMessages(entity: Entity, { idle, restartEvery }: ServeOptions, shield: Shield): Promise<void> {
  const { ctx, runtime, payload, work, routes } = entity;
  const restarts = new EntityRestarts(runtime, work, [...routes.keys()], restartEvery ?? Number.POSITIVE_INFINITY);
  const onlyWaitsNext = () => idle === undefined && !restarts.mayBeDue;
  ctx.publish("state", new Raw(entity.text));
  for (;;) {
    const request = await entity.next(idle, restarts);
    if (request === "idle") return;
    if (request === "drain") break;
    restarts.noteMessage(request.name);
    await shield.run(() => entity.handle(request, onlyWaitsNext));
    work.review();
    const isImplied = ctx.shouldRestart && work.isEmpty;
    if (restarts.isRecorded || (!isImplied && restarts.isDue(ctx.shouldRestart, entity.records.isNew))) {
      await ctx.sleep(restarts.sleepName, 0);
      await work.finish(() => ctx.sleep(restarts.sleepName, 0));
      break;
    }
    if (isImplied) break;
    runtime.offerSlot();
  }
  warnOfUnhandled(runtime, routes);
  return entity.restart(await nextInput(payload, entity.text));
}
