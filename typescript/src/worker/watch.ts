// Acts on the watchdog's judgement, in the session thread: it tells the node, returns the tasks that a blocked event
// loop cannot start, names the blocker, and ends the process if that is hung.
import { writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Raw } from "../base/json.js";
import type * as Api from "../generated/api.js";
import type { Connection, Query } from "../http/connection.js";
import { type Body, HOLD_MS, nameOf } from "../reports/reporter.js";
import { endChildren } from "./children.js";
import { interrupt } from "./interrupts.js";
import {
  type Blocker,
  describeHandler,
  HUNG_EXIT_STATUS,
  type Sighting,
  type ThreadData,
  type ThreadMessage,
} from "./session_protocol.js";
import { ENDED, type Held, RUNNING_MAX, type Shared, WAITING } from "./shared_memory.js";
import { reportOfStop } from "./stops.js";
import { BLOCKED_MS, LOOK_MS, Watchdog } from "./watchdog.js";

const NO_NEWS = '{"hung":[]}';
const LOOKS_PER_JUDGEMENT = 5;
const ANSWER_MS = 5000;
const BATCH_MAX = 1000;
const SUSPECTS_MAX = 16;
/** A shorter block is not interrupted. */
const PROBE_AFTER_MS = 2000;
const PROBE_MS = 250;
const EXIT_MS = 2000;
/** How long a blocked process waits for a node to take its results. */
const OUTAGE_MS = 300_000;
/** A longer block is logged. That time doubles for the blocker's type, whose long computations may be normal. */
const LOG_AFTER_MS = 10_000;

interface SessionPlace {
  url: string;
  path: string;
}

/** What the watch needs of its thread. */
interface Thread {
  connection: Connection;
  tell(message: ThreadMessage): void;
  /** Ends the pause before the next heartbeat. */
  beatNow(): void;
}

/** What has been done about one block of the event loop. */
class Block {
  /** The attempts of which the worker has been told that they must not start. */
  readonly taken = new Set<string>();
  /** The reports that the node has answered. */
  readonly sent = new Set<string>();
  isLogged = false;
  /** Set once the code that blocks is known to be a hung handler's. */
  hung: { blocker: Blocker | undefined; subject: string } | undefined;

  constructor(readonly turn: number) {}
}

/** The marks of the attempts that have not ended, by name. */
function marksOf({ text, marks }: Held): Map<string, number> {
  const names = text.slice(2, -2).split("},{");
  const found = new Map<string, number>();
  for (const [place, mark] of marks.entries()) if (mark !== ENDED) found.set(names[place] as string, mark);
  return found;
}

function reportOf(name: string, body: Body): string {
  return `{${name},${JSON.stringify(body).slice(1)}`;
}

/** The worker's logger and this thread's console both need the blocked thread. */
function log(text: string): void {
  try {
    writeSync(2, `hive: ${text.trimEnd()}\n`);
  } catch {
    // stderr is closed or full
  }
}

export class Watch {
  /** What the worker has last said of its hung handlers. */
  health = { hung: [] as Api.HungHandler[], isBlocked: false };
  isEndingProcess = false;
  readonly #watchdog = new Watchdog();
  readonly #logsAfterMs = new Map<string | undefined, number>();
  #session: SessionPlace | undefined;
  #sentNews = NO_NEWS;
  #hasSentBlock = false;
  #lastBlock: Block | undefined;
  #isRelieving = false;
  #probe: Promise<Sighting | undefined> | undefined;

  constructor(
    private readonly data: ThreadData,
    private readonly shared: Shared,
    private readonly thread: Thread,
  ) {
    let looks = 0;
    setInterval(() => {
      this.#watchdog.look(shared.turn);
      if (this.#watchdog.blockedMs === BLOCKED_MS) thread.beatNow();
      if (++looks % LOOKS_PER_JUDGEMENT === 0 && !this.isEndingProcess) void this.#judge();
    }, LOOK_MS);
  }

  /** Call when a session has begun or ended. */
  enter(session: SessionPlace | undefined): void {
    this.#session = session;
    this.#sentNews = NO_NEWS;
  }

  /** Whether the next heartbeat would differ from the last. */
  get hasNews(): boolean {
    return JSON.stringify(this.#news()) !== this.#sentNews;
  }

  /** The body of a heartbeat. */
  takeNews(): object {
    const news = this.#news();
    this.#sentNews = JSON.stringify(news);
    this.#hasSentBlock = Boolean(news.is_blocked);
    return news;
  }

  noteAnswer({ ended }: Api.SessionHeartbeatResult): void {
    if (ended) this.#watchdog.noteEnded(ended);
    const block = this.#block;
    if (this.isEndingProcess) return;
    if (block?.hung && this.data.endsProcess) return void this.#endProcess(block);
    if (!block || this.#isRelieving || !this.#hasSentBlock) return;
    this.#isRelieving = true;
    this.#relieve(block)
      .catch(() => {}) // the next heartbeat tries again
      .finally(() => {
        this.#isRelieving = false;
      });
  }

  /**
   * Sends copies of the held ends when the worker's thread keeps them for too long, as when a function computes after
   * its step. The node takes an end any number of times. It polls, because a wake-up for each step would cost more.
   */
  async watchHeldEnds(): Promise<void> {
    let sent = "";
    do {
      const ends = this.shared.heldEnds.read();
      await sleep(HOLD_MS / 2);
      if (!ends || ends === sent || ends !== this.shared.heldEnds.read()) continue;
      sent = ends;
      this.#report(new Block(0), ends.split("\0").slice(0, -1)).catch(() => {}); // the worker sends it too
    } while (this.shared.countLook());
  }

  /** The present block of the event loop, if there is one. */
  get #block(): Block | undefined {
    const { turn } = this.shared;
    this.#watchdog.noteTurn(turn);
    if (this.#watchdog.blockedMs < BLOCKED_MS) this.#lastBlock = undefined;
    else if (this.#lastBlock?.turn !== turn) this.#lastBlock = new Block(turn);
    return this.#lastBlock;
  }

  #news(): { hung: Api.HungHandler[]; is_blocked?: boolean } {
    const block = this.#block;
    const { task_id, attempt, step } = block?.hung?.blocker ?? {};
    const { hung: listed, isBlocked } = this.health;
    const isListed = listed.some((one) => one.task_id === task_id && one.attempt === attempt && one.step === step);
    const hung = task_id && !isListed ? [{ task_id, attempt, step, keeps_slot: true }, ...listed] : listed;
    return { hung: hung.slice(0, RUNNING_MAX), is_blocked: block || isBlocked ? true : undefined };
  }

  async #judge(): Promise<void> {
    const names = this.#watchdog.judge(marksOf(this.shared.readHeld()));
    if (names.length > 0) this.thread.tell({ kind: "hung", names });
    const block = this.#block;
    if (!block || this.#watchdog.blockedMs < PROBE_AFTER_MS) return;
    const { blocker, stack } = await this.#findBlocker();
    if (block !== this.#block || this.isEndingProcess) return;
    const { blockedMs } = this.#watchdog;
    const suspects = this.#watchdog.running.slice(0, SUSPECTS_MAX).map((name) => JSON.parse(`{${name}}`).task_id);
    const subject = blocker ? describeHandler(blocker) : `task=unknown running=${suspects}`;
    if (this.#watchdog.isBlockerHung(blocker)) {
      const effect = this.data.endsProcess ? "ends once a node answers" : "takes no work until it returns";
      if (!block.hung) log(`a hung handler blocks the event loop ${subject}: the worker ${effect}\n${stack}`);
      block.hung = { blocker, subject };
      if (!this.data.endsProcess) return;
      // The next heartbeat's answer ends the process. In an outage, that would lose the unsent results.
      if (blockedMs < OUTAGE_MS) this.thread.beatNow();
      else await this.#endProcess(block);
    } else if (!block.hung && !block.isLogged && blockedMs >= (this.#logsAfterMs.get(blocker?.type) ?? LOG_AFTER_MS)) {
      log(`a task blocks the event loop ${subject}\n${stack}`);
      block.isLogged = true;
      this.#logsAfterMs.set(blocker?.type, 2 * blockedMs);
    }
  }

  async #findBlocker(): Promise<Sighting> {
    const { probeKey } = this.data;
    // An interrupt waits for the end of a native call, and its late answer would be about an earlier moment.
    if (!probeKey || this.#probe) return { blocker: this.#announcedBlocker() ?? this.#resumedBlocker(), stack: "" };
    this.#probe = interrupt<Sighting>(`globalThis[Symbol.for("${probeKey}")]()`).finally(() => {
      this.#probe = undefined;
    });
    const sighting = await Promise.race([this.#probe, sleep(PROBE_MS, undefined)]);
    return { blocker: this.#announcedBlocker() ?? sighting?.blocker, stack: sighting?.stack ?? "" };
  }

  /** The handler or step that blocks before its first `await`. */
  #announcedBlocker(): Blocker | undefined {
    const { call } = this.shared;
    if (call) return { ...JSON.parse(this.shared.held)[call.place], type: this.data.spec.task_types?.[call.type] };
    const step = this.shared.step.read();
    return step ? this.#parseBlocker(step) : undefined;
  }

  #resumedBlocker(): Blocker | undefined {
    const { resumed } = this.shared;
    return resumed && { ...this.#parseBlocker(resumed.text), isPresumed: resumed.isPresumed };
  }

  #parseBlocker(text: string): Blocker {
    const blocker: Blocker = JSON.parse(text);
    if (blocker.graceLeftMs) blocker.graceLeftMs -= this.#watchdog.blockedMs;
    return blocker;
  }

  /** Sends the results that the block holds up, and returns all tasks that have not started. */
  async #relieve(block: Block): Promise<void> {
    const names: string[] = [];
    this.shared.seize();
    try {
      const held = this.shared.readHeld();
      // The node repeats the tasks of a response that the worker has not read. A cut list would bring ended ones too.
      const body = { running: new Raw(held.text) };
      const claim = held.isCut ? undefined : await this.#ask<Api.Claim>("POST", "/claim", body, { wait: "0ms" });
      if (claim?.cancel.length) this.thread.tell({ kind: "cancel", attempts: claim.cancel });
      const waiting = [...marksOf(held)].filter(([, mark]) => mark === WAITING).map(([name]) => name);
      names.push(...[...waiting, ...(claim?.tasks ?? []).map(nameOf)].filter((name) => !block.taken.has(name)));
      for (const name of names) block.taken.add(name);
    } finally {
      if (names.length > 0) this.thread.tell({ kind: "taken", names });
      else this.shared.endSeizure();
    }
    const returns = Array.from(block.taken, (name) => reportOf(name, reportOfStop("taken")));
    await this.#report(block, [...this.shared.readEnds(), ...returns]);
  }

  async #endProcess(block: Block): Promise<void> {
    this.isEndingProcess = true;
    log(`killing the worker's process, which a hung handler blocks ${block.hung?.subject}`);
    this.shared.seize(); // for good
    await this.leave(block, () => {
      // The exit waits for the leaving. If a native call returns meanwhile, the interrupt is the next code to run.
      this.shared.beginLeaving();
      this.thread.tell({ kind: "exit" }); // in case the block ends in a runtime without interrupts
      void interrupt(`process.exit(${HUNG_EXIT_STATUS})`);
      endChildren();
    });
    await sleep(EXIT_MS);
    process.kill(process.pid, "SIGKILL"); // nothing else ends a native call
  }

  /** Gives up all tasks, so that they are queued again at once and uncounted. */
  async leave(block = new Block(0), stopWorker?: () => void): Promise<void> {
    const blocker = block.hung?.blocker;
    const running = [...marksOf(this.shared.readHeld())].filter(([, mark]) => mark > 0);
    const reports = running.map(([name]) => reportOf(name, reportOfStop("shut_down")));
    // Without this record, the try would not count, and would block one worker after the other.
    const isOverdue = blocker?.record && (blocker.graceLeftMs ?? 1) <= 0;
    if (isOverdue) reports.unshift(reportOf(nameOf(blocker), { record: blocker.record }));
    reports.unshift(...this.shared.readEnds());
    stopWorker?.(); // only now, because it may stop in the middle of a write
    const unregister = async () => {
      await this.#ask("POST", "/drain", {});
      await this.#report(block, reports);
      // The node then runs the blocker's retries alone, or each would end the same other tasks again.
      const known = blocker?.isPresumed ? undefined : blocker;
      await this.#ask("DELETE", "", undefined, { blocker: known?.task_id });
    };
    await Promise.race([unregister().catch(() => {}), sleep(ANSWER_MS)]);
    this.shared.endLeaving();
  }

  async #report(block: Block, reports: string[]): Promise<void> {
    for (const unsent = reports.filter((report) => !block.sent.has(report)); unsent.length > 0; ) {
      const batch = unsent.splice(0, BATCH_MAX);
      const body = { reports: new Raw(`[${batch.join(",")}]`), prefetch: 0 };
      const { items } = await this.#ask<Api.ReportTasksResponse>("POST", "/reports", body);
      for (const [index, report] of batch.entries()) {
        if (items[index]?.advice?.action !== "send_again") block.sent.add(report);
      }
    }
  }

  async #ask<Answer>(method: string, path: string, body?: object, query?: Query): Promise<Answer> {
    const session = this.#session;
    if (!session) throw new Error("the worker has no session");
    return this.thread.connection.once(session.url, { method, path: session.path + path, body, query }, ANSWER_MS);
  }
}
