// One run of a relay, from its start to its stop.
import { hasCode } from "../base/errors.js";
import { pause } from "../http/connection.js";
import type { Logger, Settings } from "../http/settings.js";
import { connect, isPool, type OutboxDatabase } from "./database.js";
import { RelayLog } from "./relay_log.js";
import { Sender } from "./sender.js";
import { type Outcome, Session } from "./session.js";

const BACKOFF_MS = 50;
const BACKOFF_MS_MAX = 5000;
const STOP_MS = 5000;

function backoffMs(failures: number): number {
  return Math.min(BACKOFF_MS * 2 ** failures, BACKOFF_MS_MAX);
}

export class RelayRun {
  readonly #sender: Sender;
  readonly #log: RelayLog;
  /** Aborts when no further batch may begin. */
  readonly #stopping = new AbortController();
  /** Aborts when the current batch is given up too. */
  readonly #closed = new AbortController();
  #session: Session | undefined;
  #wake = () => {};
  #created = 0;

  constructor(
    readonly database: OutboxDatabase,
    readonly settings: Settings,
    logger: Logger,
  ) {
    this.#sender = new Sender(settings, logger);
    this.#log = new RelayLog(logger);
  }

  /** Relays until {@link stop}, or until the application ends its pool. Retries every failure. */
  async serve(): Promise<void> {
    // The pool may never hand out the connection that the loop waits for.
    const givenUp = new Promise((resolve) => this.#closed.signal.addEventListener("abort", resolve));
    void this.#warnOfMissingRights();
    await Promise.race([this.#loop(), givenUp]).finally(() => this.#close());
  }

  /** Relays until no row is due, and returns the number of rows that have a task now. */
  async drain(): Promise<number> {
    const beganMs = Date.now(); // rows that are postponed meanwhile must not come up again
    try {
      for (let failures = 0; ; ) {
        try {
          if ((await this.#relayBatch(beganMs)) === 0) return this.#created;
          failures = 0;
        } catch (error) {
          if (!hasCode(error, "unavailable", "not_leader") || ++failures >= this.settings.urls.length) throw error;
        }
      }
    } finally {
      this.#close();
    }
  }

  /** Gives the current batch a few seconds. Abandoning it is safe, because its rows stay in the table. */
  stop(): void {
    if (this.#stopping.signal.aborted) return;
    this.#stopping.abort();
    this.#wake();
    const timer = setTimeout(() => this.#close(), STOP_MS);
    this.#closed.signal.addEventListener("abort", () => clearTimeout(timer));
  }

  async #loop(): Promise<void> {
    const { signal } = this.#stopping;
    for (let failures = 0; !signal.aborted; ) {
      if (isPool(this.database) && this.database.ending) {
        return this.#log.logger.warn("the outbox relay has stopped, because its pool was ended");
      }
      // Set up before the select, so that a commit during the batch is not missed.
      const woken = new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      try {
        const count = await this.#relayBatch(Date.now());
        failures = 0;
        await this.#inSession((session) => this.#log.remind(session));
        if (count > 0) continue;
        const timer = setTimeout(this.#wake, this.#session?.pollMs);
        await woken;
        clearTimeout(timer);
      } catch (error) {
        if (signal.aborted) return;
        await this.#log.failed(error, this.#session);
        await pause(backoffMs(failures++), signal).catch(() => {});
      }
    }
  }

  /** Tells of a missing token before the first row has to wait for it. */
  async #warnOfMissingRights(): Promise<void> {
    const { signal } = this.#stopping;
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        return await this.#sender.checkRights(signal);
      } catch (error) {
        if (hasCode(error, "permission_denied")) return this.#log.failed(error);
        if (!hasCode(error, "unavailable")) return;
        await pause(backoffMs(failures), signal).catch(() => {});
      }
    }
  }

  /** Returns the number of rows in the batch. */
  async #relayBatch(nowMs: number): Promise<number> {
    const rows = await this.#inSession((session) => session.lock(nowMs));
    const settled: Outcome[] = [];
    try {
      for await (const outcomes of this.#sender.send(rows, this.#closed.signal)) {
        await this.#inSession((session) => session.apply(outcomes));
        settled.push(...outcomes);
      }
    } finally {
      // If it was the node that failed, the outcomes so far still count.
      if (this.#session) await this.#inSession((session) => this.#commit(session, settled));
    }
    return rows.length;
  }

  async #commit(session: Session, settled: Outcome[]): Promise<void> {
    await session.query("COMMIT");
    this.#created += settled.filter(({ action }) => action === "delete").length;
    await this.#log.settled(settled, session);
  }

  /** Connects if necessary. A failure drops the connection, because after a failover it may lead to a standby. */
  async #inSession<Result>(action: (session: Session) => Promise<Result>): Promise<Result> {
    try {
      if (!this.#session) {
        this.#session = new Session(await connect(this.database), () => this.#wake());
        this.#closed.signal.throwIfAborted();
        await this.#session.listen();
      }
      return await action(this.#session);
    } catch (error) {
      this.#session?.close();
      this.#session = undefined;
      throw error;
    }
  }

  #close(): void {
    this.#stopping.abort();
    this.#closed.abort();
    this.#session?.close();
  }
}
