// A relay's warnings. A failure that lasts is repeated once a minute.
import { hasCode } from "../base/errors.js";
import type { Logger } from "../http/settings.js";
import { type Queryable, reasonOf } from "./database.js";
import type { Outcome } from "./session.js";
import { type Status, status } from "./table.js";

const REPEAT_MS = 60_000;
const OVERDUE_MS = 60_000;
const NEEDS_TOKEN = "set HIVE_SUBMITTER_TOKEN or the option submitterToken to a token with the role submitter";

/** The message of a relay's failure, with the fix if its credentials were refused. */
export function explain(error: unknown): string {
  return hasCode(error, "permission_denied") ? `${error.message}; ${NEEDS_TOKEN}` : reasonOf(error);
}

function textOf({ waiting, oldestAgeMs, setAside }: Status): string {
  return ` (waiting rows: ${waiting}, oldest: ${Math.round(oldestAgeMs / 1000)} s, set aside: ${setAside})`;
}

async function backlogOf(connection: Queryable | undefined): Promise<string> {
  const backlog = connection && (await status(connection).catch(() => undefined));
  return backlog ? textOf(backlog) : "";
}

export class RelayLog {
  /** By error code or action, of which there are few. */
  readonly #quietUntil = new Map<unknown, number>();
  #hasWarned = false;

  constructor(readonly logger: Logger) {}

  /** Reports a failed batch, with the age of the oldest row if the database answers. */
  async failed(error: unknown, connection?: Queryable): Promise<void> {
    if (!this.#isDue(Object(error).code)) return;
    this.#hasWarned = true;
    const backlog = await backlogOf(connection);
    this.logger.warn(`the outbox relay cannot create tasks, and keeps trying: ${explain(error)}${backlog}`);
  }

  /** Reports the committed outcomes of a batch. */
  async settled(outcomes: Outcome[], connection: Queryable): Promise<void> {
    for (const { row, action, message } of outcomes) {
      if (action === "delete" && this.#hasWarned) {
        this.#hasWarned = false;
        this.logger.warn("the outbox relay creates tasks again");
      }
      if (action === "set aside") this.logger.warn(`the outbox row ${row.key} is set aside: ${message}`);
      else if (!message || !this.#isDue(action)) continue;
      else if (action === "delete") this.logger.warn(`${row.key}: ${message}`);
      else this.logger.warn(`the outbox row ${row.key} will be retried: ${message}${await backlogOf(connection)}`);
    }
  }

  /** Reports rows that are set aside or overdue, whichever relay has refused them. */
  async remind(connection: Queryable): Promise<void> {
    if (!this.#isDue("remind")) return;
    const backlog = await status(connection);
    if (backlog.setAside === 0 && backlog.oldestAgeMs < OVERDUE_MS) return;
    this.logger.warn(`the outbox needs attention${textOf(backlog)}; run hive-orchestration outbox status`);
  }

  #isDue(kind: unknown): boolean {
    if (performance.now() < (this.#quietUntil.get(kind) ?? 0)) return false;
    this.#quietUntil.set(kind, performance.now() + REPEAT_MS);
    return true;
  }
}
