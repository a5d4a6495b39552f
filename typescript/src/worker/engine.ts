// The life of a started worker. One loop claims tasks and one sends reports. The response to a task's end brings the
// next tasks, so a busy worker needs one request per batch.
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { HiveError } from "../base/errors.js";
import { jsonBytes, Raw } from "../base/json.js";
import { warnOnce } from "../base/logger.js";
import { Queue } from "../base/queue.js";
import type { TaskRef } from "../base/target.js";
import { IDLE_MS, warnIfHookIsMissing } from "../durable/drivers/places.js";
import { tolerateJournalErrors } from "../durable/event_loop/rejections.js";
import type { TryWatch } from "../durable/links/link.js";
import type { Mode } from "../durable/machine/policy.js";
import { JOURNAL_LEVEL } from "../durable/rules.js";
import type * as Api from "../generated/api.js";
import type { Connection } from "../http/connection.js";
import type { Answer } from "../reports/advice.js";
import { Bell } from "../reports/bell.js";
import { Outbox, type Report } from "../reports/outbox.js";
import { type Body, nameOf } from "../reports/reporter.js";
import { Attempt } from "./attempt.js";
import { Blockers } from "./blockers.js";
import { endChildren } from "./children.js";
import { Caller, isolated } from "./executing.js";
import { FailureLog, type OnFailure } from "./failure_log.js";
import { HeldList, LIST_INTERVAL_MS, type Listed } from "./held_list.js";
import { HeldShares } from "./held_shares.js";
import { HungHandlers } from "./hung_handlers.js";
import { JournalCache } from "./journal_cache.js";
import { estimateBytes, KeptEntities } from "./kept_entities.js";
import { Registration, type Session } from "./registration.js";
import type { Around, Services } from "./services.js";
import { UPGRADE_WARNING } from "./session_protocol.js";
import { HELD_ENDS_BYTES_MAX, RUNNING_MAX, Shared } from "./shared_memory.js";
import { Slots } from "./slots.js";
import { reportOfStop } from "./stops.js";
import { TaskWaits } from "./task_waits.js";
import { BLOCKED_MS } from "./watchdog.js";

const CLAIM_MAX = 1000;
const CLAIM_MS = 10_000;
const LAST_CLAIM_MS = 1000; // the response that says that nothing more comes may have been lost
const PAUSE_MS = 50;
const TICK_MS = 50;
const START_MS = 5; // of a task that ends sooner, only the end is reported
const OVERTIME_MS = 1000; // the node ends a task whose time is over; so does the worker, if it cannot hear the node
const STOP_MS = 5000; // for handlers to stop after the drain timeout
const HOOKS_MS = 10_000; // for onFailure hooks to end after the last task, even if the drain ends sooner
const KEPT_SESSION_MS = 6000; // by then the process has ended, unless its handlers have
const IDLE_WITHOUT_SESSION_MS = 30_000;
const LOST: Body = { returned: { why: "the worker had lost this attempt", is_workers_cause: true } };

export interface EngineOptions {
  connection: Connection;
  spec: Api.OpenSessionRequest & { slots: number };
  tasks: ReadonlyMap<string, TaskRef>;
  around: Around | undefined;
  onFailure: OnFailure | undefined;
  replaysAlways: boolean;
  prefetchMax: number;
  journalCacheBytes: number;
  drainTimeoutMs: number;
  /** 0: never. */
  idleExitMs: number;
  /** 0: no limit. */
  lifetimeMs: number;
  /** Whether the worker may end the process, if it cannot get rid of its hung handlers. */
  ownsProcess: boolean;
}

export class Engine implements Services {
  readonly connection: Connection;
  readonly around: Around | undefined;
  readonly failures: FailureLog;
  readonly mode: Mode;
  readonly journalCache: JournalCache;
  readonly keepsEntities: boolean;
  readonly outbox = new Outbox((batch, isLarge) => this.#sendReports(batch, isLarge));
  readonly waits: TaskWaits;
  readonly blockers: Blockers;
  readonly tries: TryWatch;
  /** Resolves when the worker has ended. Rejects if it could not go on. */
  readonly done: Promise<void>;
  /** Resolves when the worker has registered for the first time. */
  readonly registered: Promise<void>;
  readonly #options: EngineOptions;
  readonly #registration: Registration;
  readonly #slots: Slots;
  readonly #shares: HeldShares;
  readonly #kept = new KeptEntities<Attempt>();
  readonly #changed = new Bell();
  readonly #opened = new Bell();
  /** Every attempt whose end the node has not acknowledged. */
  readonly #held = new Map<string, Attempt>();
  readonly #shared = new Shared();
  readonly #heldList = new HeldList(this.#held, this.#shared);
  readonly #hung: HungHandlers;
  /** The last attempts that the session thread has returned. A response that was on its way may still bring them. */
  readonly #taken = new Set<string>();
  /** The attempts that have left `#held` since the open claim was sent. That claim may deliver them again. */
  readonly #released = new Set<string>();
  /** Attempts that were lost before they ended. A restored node can lease their numbers again, to run them anew. */
  readonly #abandoned = new WeakSet<Attempt>();
  /** Attempts that had ended when a new session did not keep them. */
  readonly #lostAfterEnd = new WeakSet<Attempt>();
  readonly #begun = new Queue<Attempt>();
  readonly #startedAt = performance.now();
  #busyAt = this.#startedAt;
  #lookedAt = this.#startedAt;
  /** Finished attempts that the node had taken back, and that no warning has counted yet. */
  #lostResults = 0;
  #startTimer: NodeJS.Timeout | NodeJS.Immediate | undefined;
  /** Set once the worker takes no new tasks: when those that still run are stopped. */
  #stopsAt: number | undefined;
  /** Whether this session's cluster is too old for the worker. */
  #isOutdated = false;
  #failure: { error: unknown } | undefined;
  /** The held ends that the session thread sends if the event loop does not. */
  readonly #watchedEnds = new Set<Report>();
  /** Why the worker drains, if it cannot get rid of its hung handlers. */
  hungError: HiveError | undefined;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.connection = options.connection;
    this.around = options.around;
    this.failures = new FailureLog(this.connection.logger, options.onFailure);
    this.blockers = new Blockers(this, this.#shared, options.spec.task_types);
    this.tries = {
      abandonsCanceled: true,
      run: (link, step, body) => {
        this.blockers.owners.turnOn();
        return this.blockers.runStep(link, step, body);
      },
      noteLate: (link, step) => this.#hung.addLateTry(link, step),
      noteHung: (link, step, isAwaited) => this.#hung.addTry(link, step, isAwaited),
      noteEnded: (step) => this.#hung.delete(step),
    };
    this.waits = new TaskWaits(options.spec, this.connection);
    this.mode = options.replaysAlways ? "replay_always" : "worker";
    this.journalCache = new JournalCache(options.journalCacheBytes, (taskId) => this.#kept.take(taskId));
    // A running function cannot move into the async context that the hook makes for the next attempt.
    this.keepsEntities = options.journalCacheBytes > 0 && !options.around;
    this.#slots = new Slots(
      options.spec.slots,
      (attempt) => this.#run(attempt),
      () => this.#registration.holdsLeases && !this.#shared.isSeized,
    );
    this.#hung = new HungHandlers(this.#slots, options, (hung, isBlocked) =>
      this.#registration.wakeThread({ health: { hung, isBlocked } }),
    );
    this.#shares = new HeldShares(options.spec.resources);
    this.registered = this.#opened.wait();
    const retiresAt = options.lifetimeMs ? Date.now() + options.lifetimeMs : undefined;
    this.#registration = new Registration(
      this.connection,
      { spec: options.spec, retiresAt, endsProcess: options.ownsProcess, probeKey: this.blockers.key },
      this.#shared,
      {
        onOpened: (kept) => this.#onOpened(kept),
        onCancel: (attempts) => this.#heedCancels(attempts.map(nameOf)),
        onHung: (names) => {
          for (const attempt of names.map((name) => this.#held.get(name)))
            if (attempt?.phase === "running") this.#hung.addAttempt(attempt);
        },
        onTaken: (names) => this.#onTaken(names),
        onFailure: (error) => this.#fail(error),
      },
    );
    if (options.ownsProcess) process.prependListener("exit", this.prepareExit);
    this.done = this.#live().finally(tolerateJournalErrors());
  }

  isDraining(): boolean {
    return !this.#takesTasks || (this.#registration.session?.isDrained ?? false);
  }

  get #takesTasks(): boolean {
    return this.#stopsAt === undefined && !this.#hung.isPaused && !this.#isOutdated;
  }

  get isMemoryShort(): boolean {
    return this.#kept.isMemoryShort;
  }

  isFull(): boolean {
    return this.#slots.isFull;
  }

  get canHoldEnd(): boolean {
    return this.#shared.heldEnds.length < HELD_ENDS_BYTES_MAX / 2;
  }

  watchHeldEnd(end: Report): void {
    this.#watchedEnds.add(end);
    this.#shareHeldEnds([end], this.#shared.heldEnds.length);
  }

  #shareHeldEnds(ends: Report[], offset: number): void {
    this.#shared.heldEnds.write(ends.map(({ text }) => `${text}\0`).join(""), offset);
    if (ends.length === 0) return;
    if (!this.#shared.askForLooks()) this.#registration.wakeThread({ watchesHeldEnds: true });
  }

  claimStart(attempt: Listed): boolean {
    return this.#registration.holdsLeases && this.#heldList.claim(attempt);
  }

  /** Whether any handler or step is still running. After the worker's end, such a one has ignored its stop. */
  get hasRunningHandlers(): boolean {
    return this.#slots.used > 0 || this.#hung.count > 0;
  }

  /** Takes no new tasks, and stops those that still run after so many milliseconds. */
  endWithin(ms: number): void {
    this.#stopsAt = Math.min(performance.now() + ms, this.#stopsAt ?? Number.POSITIVE_INFINITY);
    this.#changed.ring();
  }

  /** Call when the process ends. It blocks, so no handler runs once its task has been given up. */
  readonly prepareExit = (): void => {
    process.off("exit", this.prepareExit);
    if (this.hasRunningHandlers) endChildren();
    this.#registration.leave();
  };

  async #live(): Promise<void> {
    const loops = [this.#claimTasks(), this.outbox.run()].map((loop) => loop.catch((error) => this.#fail(error)));
    const ticker = setInterval(() => this.#changed.ring(), TICK_MS);
    for (; !this.#isOver(); await this.#changed.wait()) this.#lookAfterTasks();
    clearInterval(ticker);
    this.#kept.clear();
    if (this.#hung.givenUp > 0)
      await Promise.race([this.#hung.recordGivenUp(), sleep(STOP_MS, undefined, { ref: false })]);
    this.outbox.close();
    // A hung step's undo must not begin on another worker while the step's code can still run here.
    const keepsSession = this.#options.ownsProcess && this.#hung.hasOpenAttempts && !this.#failure;
    for (const attempt of this.#held.values()) attempt.stop("shut_down");
    if (this.#held.size > 0)
      this.connection.logger.warn(`the worker has stopped with ${this.#held.size} unfinished tasks`);
    await this.#registration.close(keepsSession);
    this.blockers.close();
    await Promise.all(loops);
    await this.#awaitHooks();
    if (keepsSession) setTimeout(() => this.#registration.leave(), KEPT_SESSION_MS).unref();
    else if (!this.hasRunningHandlers) process.off("exit", this.prepareExit);
    if (this.#failure) throw this.#failure.error;
    if (this.hungError) throw this.hungError;
  }

  async #awaitHooks(): Promise<void> {
    const began = performance.now();
    this.endWithin(this.#options.drainTimeoutMs); // a worker that retires may have no deadline yet
    while (this.failures.pending > 0 && performance.now() < Math.max(began + HOOKS_MS, this.#stopsAt ?? 0))
      await sleep(TICK_MS);
    if (this.failures.pending > 0)
      this.connection.logger.warn("the worker stops before its onFailure hooks have ended");
  }

  #isOver(): boolean {
    if (this.#stopsAt === undefined) return false;
    if (this.#failure || performance.now() > this.#stopsAt + STOP_MS) return true;
    return this.#held.size === this.#hung.givenUp && (this.#registration.session?.isDrained ?? true);
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.endWithin(0);
  }

  #lookAfterTasks(): void {
    const now = performance.now();
    const { session } = this.#registration;
    const { idleExitMs, lifetimeMs, drainTimeoutMs } = this.#options;
    this.#shared.noteTurn();
    if (now - this.#lookedAt > BLOCKED_MS / 2) this.#registration.wakeThread(); // it may have told the node of a block
    this.#hung.nameWaiters(this.#held.values(), now);
    this.#lookedAt = now;
    this.#warnOfLoss(this.#lostResults, "finished tasks");
    this.#lostResults = 0;
    this.#kept.trim(now);
    if (this.#held.size > this.#hung.givenUp) this.#busyAt = now;
    if (now - this.#busyAt > IDLE_MS && !this.hasRunningHandlers) this.blockers.owners.turnOff();
    if (this.#stopsAt === undefined)
      this.hungError = this.#hung.checkBound(this.#held.values(), now);
    const isIdle = idleExitMs > 0 && now - this.#busyAt >= Math.max(idleExitMs, session ? 0 : IDLE_WITHOUT_SESSION_MS);
    if (isIdle || this.hungError || (lifetimeMs > 0 && now - this.#startedAt >= lifetimeMs)) {
      // Running tasks may finish. The timeout then only limits the wait for a node that does not answer. Nobody has
      // asked for an end because of hung handlers, so that one also waits until a node has taken all results.
      const owesResults = this.hungError && this.#held.size > this.#hung.givenUp;
      const isBusy = owesResults || this.#slots.used !== this.#hung.givenUpWithSlots;
      const ms = isBusy ? Number.POSITIVE_INFINITY : drainTimeoutMs;
      this.#stopsAt = Math.min(now + ms, this.#stopsAt ?? Number.POSITIVE_INFINITY);
    }
    if (this.#stopsAt !== undefined || this.#isOutdated) session?.drain();
    if (this.#isOutdated && session?.isDrained && this.#held.size === 0)
      this.#registration.wakeThread({ outdatedSession: session.number });
    for (const attempt of this.#slots.takeWaiting(this.#takesTasks ? "late" : "all")) this.#giveBack(attempt);
    this.#slots.resume();
    for (const attempt of this.#held.values()) {
      if (attempt.timeLeftMs < -OVERTIME_MS) attempt.stop("timed_out");
      else if (this.#stopsAt !== undefined && now >= this.#stopsAt) attempt.stop("shut_down");
      else attempt.checkProgress(now);
    }
  }

  // Taking tasks

  #onOpened(kept: Api.TaskAttempt[]): void {
    const names = new Set(kept.map(nameOf));
    const lost = [...this.#held.values()].filter(({ name }) => !names.has(name));
    // Of an attempt that has ended, only the answer to its report tells whether the node has the result.
    for (const attempt of lost) if (attempt.phase === "ended") this.#lostAfterEnd.add(attempt);
    const unfinished = lost.filter(({ phase }) => phase !== "ended");
    this.#warnOfLoss(unfinished.length, "tasks");
    for (const attempt of unfinished) {
      this.#abandoned.add(attempt);
      attempt.stop("canceled");
    }
    this.#heedCancels(unfinished.map(({ name }) => name));
    this.#isOutdated = false;
    this.#busyAt = performance.now();
    this.#heldList.makeDue();
    this.#opened.ring();
  }

  #warnOfLoss(count: number, what: string): void {
    if (count === 0) return;
    const text = `the worker is back, but has lost ${count} of its ${what}, which may run again elsewhere`;
    this.connection.logger.warn(`${text}; raise the option grace if this happens often`);
  }

  async #claimTasks(): Promise<void> {
    for (let session = await this.#registration.opened(); session; session = await this.#registration.opened()) {
      const isEnding = this.#stopsAt !== undefined;
      if (isEnding) this.#heldList.makeDue(); // there may be no later claim
      const body = { max: CLAIM_MAX, running: this.#heldList.takeIfDue() };
      const usualMs = body.running ? CLAIM_MS : LIST_INTERVAL_MS;
      const waitMs = isEnding ? LAST_CLAIM_MS : usualMs;
      this.#released.clear();
      try {
        const claim = await session.claim(body, waitMs, ({ tasks }) => this.#accept(session, tasks));
        this.#heedCancels(claim.cancel.map(nameOf));
        if (claim.is_draining) this.#changed.ring();
        // The next claim can wait until the new tasks have had their first turn, and the connection is free again.
        await nextTurn();
      } catch (error) {
        if (!(error instanceof HiveError)) throw error;
        this.#heldList.makeDue();
        this.#registration.wakeThread();
        await sleep(PAUSE_MS);
      }
    }
  }

  #accept(session: Session, assignments: Api.TaskAssignment[]): void {
    if (session !== this.#registration.session) return; // the node has taken these back
    this.#checkLevel(session, assignments[0]);
    const attempts = [];
    for (const assignment of assignments) {
      const name = nameOf(assignment);
      if (this.#held.has(name) || this.#released.has(name)) continue;
      const attempt = new Attempt(
        name,
        assignment,
        this.#options.tasks.get(assignment.spec.type ?? "") as TaskRef,
        this,
      );
      this.#held.set(name, attempt);
      attempts.push(attempt);
    }
    if (attempts.length === 0) return;
    this.#busyAt = performance.now();
    this.#heldList.noteAdded(attempts);
    for (const attempt of attempts) {
      if (this.#taken.has(attempt.name)) this.#end(attempt, reportOfStop("taken"));
      else if (!this.#takesTasks) this.#giveBack(attempt);
      else if (attempt.assignment.must_confirm_start) this.#confirm(attempt);
      else this.#slots.add(attempt);
    }
  }

  /**
   * Makes the worker give its tasks back and leave the session, if the cluster is too old. Only an assignment shows the
   * rules level to a worker, because its role may not read the cluster's status.
   */
  #checkLevel(session: Session, assignment: Api.TaskAssignment | undefined): void {
    if (!assignment || (assignment.journal_level ?? 0) >= JOURNAL_LEVEL) return;
    this.#isOutdated = true;
    session.drain();
    warnOnce(this.connection.logger, `${UPGRADE_WARNING}: the cluster's rules level is below ${JOURNAL_LEVEL}`);
  }

  /** The task's last worker was lost. If it crashes this one too, the node must know that it ran here. */
  #confirm(attempt: Attempt): void {
    attempt.reporter.put("other", { started: {} }, ({ advice }) => {
      if (attempt.phase === "ended") return;
      attempt.noteConfirmed();
      if (advice && advice.action !== "drop") this.#end(attempt, { canceled: {} });
      else this.#slots.add(attempt);
    });
  }

  #heedCancels(names: string[]): void {
    for (const name of names) {
      const attempt = this.#held.get(name);
      attempt?.noteCancel();
      if (attempt?.phase === "waiting" && attempt.stopReason) this.#end(attempt, attempt.stoppedReport());
    }
  }

  /** The worker returns these attempts too, because the session thread's request may have failed. */
  #onTaken(names: string[]): void {
    for (const name of names) {
      this.#taken.add(name);
      const attempt = this.#held.get(name);
      attempt?.stop("taken");
      if (attempt?.phase === "waiting") this.#end(attempt, attempt.stoppedReport());
    }
    for (const name of this.#taken) if (this.#taken.size > 2 * RUNNING_MAX) this.#taken.delete(name);
    this.#shared.endSeizure();
  }

  // Running and reporting

  async #run(attempt: Attempt): Promise<void> {
    this.#begun.push(attempt);
    this.#startTimer ??= setImmediate(() => this.#reportStarts()); // a task that ends at once needs no wake-up
    const { task_id } = attempt.assignment;
    const kept = this.#kept.take(task_id);
    // The hook slows down promises, and a handler that runs alone needs no telling apart.
    if (this.#slots.count + this.#slots.extra + this.#hung.count > 1) this.blockers.owners.turnOn();
    const execute = () => (attempt.asksForResources ? this.#shares.execute(attempt) : attempt.execute(kept));
    const caller = new Caller(attempt);
    let report = await isolated(() => caller.run(execute));
    caller.end();
    this.#hung.delete(attempt);
    if (attempt.isWorkflow) warnIfHookIsMissing(this.connection.logger);
    if (attempt.hasFalseResult) report = attempt.replayReport();
    else if (report.suspended) {
      const { machine, callCount } = attempt.replayer;
      const cached_number = this.journalCache.keep(attempt.assignment, machine);
      if (cached_number && machine.isPaused) {
        const bytes = estimateBytes(callCount, this.journalCache.bytesOf(task_id), jsonBytes(attempt.spec.payload));
        this.#kept.keep(task_id, attempt, bytes, performance.now());
      }
      report = { ...report, suspended: { ...report.suspended, cached_number } };
    }
    this.#end(attempt, report);
  }

  #reportStarts(): void {
    const before = performance.now() - START_MS;
    for (let first = this.#begun.first; first; first = this.#begun.first) {
      if (first.phase === "running" && first.beganAt > before) break;
      if (first.phase === "running") first.reporter.put("other", { started: {} });
      this.#begun.shift();
    }
    this.#startTimer = this.#begun.size > 0 ? setTimeout(() => this.#reportStarts(), START_MS) : undefined;
  }

  #giveBack(attempt: Attempt): void {
    const why = this.#takesTasks ? "the task was prefetched, but no slot became free in time" : "the worker is stopping";
    this.#end(attempt, { returned: { why, is_untouched: true } });
  }

  #end(attempt: Attempt, outcome: Body, isLastResort = false): void {
    const body: Body = this.#abandoned.has(attempt) ? LOST : outcome;
    attempt.end();
    if (body.failed) attempt.warnOfFailure(body);
    const timed = attempt.beganAt > 0 ? { ran_ms: Math.ceil(performance.now() - attempt.beganAt), ...body } : body;
    const { text } = attempt.reporter.put("end", timed, ({ advice, state }) => {
      const hasLostResult = this.#lostAfterEnd.has(attempt) && attempt.beganAt > 0;
      if (hasLostResult && advice?.action === "stop_attempt") this.#lostResults++;
      if (advice?.action === "replay") {
        this.#end(attempt, attempt.replayReport());
        return;
      }
      if (advice?.action === "fail_attempt" && !isLastResort) {
        this.#end(attempt, { failed: { message: advice.message, is_retryable: advice.is_retryable } }, true);
        return;
      }
      if (state === "failed" && !advice) isolated(() => attempt.noteFinalFailure(body));
      else if (body.parked) attempt.warnOfFailure(body); // only the node knows whether that is a final failure
      this.#release(attempt);
    });
    this.#shared.addEnd(text, attempt.reporter.unanswered);
    this.#heldList.noteEnded(attempt);
  }

  #release(attempt: Attempt): void {
    this.#held.delete(attempt.name);
    this.#released.add(attempt.name);
    if (this.#stopsAt !== undefined) this.#changed.ring();
  }

  async #sendReports(batch: Report[], isLarge: boolean): Promise<Answer[] | undefined> {
    if (!isLarge) this.#shared.noteSending();
    const session = await this.#registration.opened();
    if (!session) return undefined;
    const watched = this.#watchedEnds;
    if (watched.size > 0 && batch.filter((report) => watched.delete(report)).length > 0) {
      this.#shareHeldEnds([...watched], 0);
    }
    // Only one request at a time takes tasks here. A late second response could bring a task that has already ended.
    const takesTasks = !isLarge && this.#takesTasks && batch.some((report) => report.kind === "end");
    const reports = new Raw(`[${batch.map((report) => report.text).join(",")}]`);
    const prefetch = Math.min(this.#slots.tasksAhead, this.#options.prefetchMax) + this.#slots.extra;
    const body = { reports, prefetch };
    const query = { claim: takesTasks ? CLAIM_MAX : undefined };
    const { items, tasks } = await session.report(body, { query, isLarge });
    if (!isLarge) this.#shared.noteSent();
    if (tasks) this.#accept(session, tasks);
    for (const { warning, journal, task_id } of items) {
      if (!warning || journal?.entry?.key?.count !== 1) continue;
      const subject = journal.can_start ? "a call has a warning" : "a call may never start";
      this.connection.logger.warn(`${subject} task=${task_id} call=${journal.entry.key.name}: ${warning}`);
    }
    return items;
  }
}
