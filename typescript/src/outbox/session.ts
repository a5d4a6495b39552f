// A relay's connection to the database, with the statements of one batch.
import { type PoolClient, type Queryable, rowsOf } from "./database.js";
import { REQUEST_BYTES_MAX } from "./table.js";

const BATCH_ROWS_MAX = 500;
const BATCH_BYTES_MAX = 1 << 20;
const ERROR_CHARACTERS_MAX = 2000;
const POLL_MS = 1000;
const POOLER_POLL_MS = 100;
const POSTPONE_MS = 1000;
const POSTPONE_MS_MAX = 30_000;
/** Longer than the statement timeout. It detects a server that has vanished without closing the connection. */
const QUERY_MS = 40_000;

// The first timeout takes the locks from a frozen relay.
const BEGIN = `BEGIN ISOLATION LEVEL READ COMMITTED;
  SET LOCAL idle_in_transaction_session_timeout = '60s'; SET LOCAL statement_timeout = '30s'`;

// The server applies the byte limit, so that 500 large rows never reach the relay's memory.
const LOCK = `WITH due AS (
  SELECT * FROM hive_outbox WHERE due_ms <= $1 ORDER BY due_ms, id LIMIT ${BATCH_ROWS_MAX} FOR UPDATE SKIP LOCKED
), sized AS (
  SELECT *, row_number() OVER line AS place, sum(octet_length(request)) OVER line AS total
  FROM due WINDOW line AS (ORDER BY due_ms, id)
) SELECT id::text, task_key AS key, refusals::text,
  CASE WHEN octet_length(request) <= ${REQUEST_BYTES_MAX} THEN request END AS request
FROM sized WHERE place = 1 OR total <= ${BATCH_BYTES_MAX} ORDER BY place`;

const DELETE = "DELETE FROM hive_outbox WHERE id = ANY($1::bigint[])";
const REFUSE = `UPDATE hive_outbox SET due_ms = refused.due_ms, error = refused.error, refusals = refusals + 1
  FROM unnest($1::bigint[], $2::bigint[], $3::text[]) AS refused (id, due_ms, error) WHERE hive_outbox.id = refused.id`;

/** A locked row. */
export interface Row {
  id: string;
  key: string;
  refusals: string;
  /** Null if the request is too large. */
  request: string | null;
}

/** What to do with a row. */
export interface Outcome {
  row: Row;
  action: "delete" | "postpone" | "set aside";
  /** The reason of a refusal, or the node's warning about a created task. */
  message: string;
}

function dueMsOf({ row, action }: Outcome): number | null {
  if (action === "set aside") return null;
  return Date.now() + Math.min(POSTPONE_MS * 2 ** Number(row.refusals), POSTPONE_MS_MAX);
}

/** An error can quote a NUL from the request, which a text column cannot hold. */
function errorText({ message }: Outcome): string {
  return message.replaceAll("\0", "\\0").slice(0, ERROR_CHARACTERS_MAX).toWellFormed();
}

/** Owns a connection. After any error, close it, which also rolls its transaction back. */
export class Session implements Queryable {
  readonly #client: PoolClient;
  #failure: Error | undefined;
  #isClosed = false;
  #isListening = false;

  /** `onWake` is called for each notification, and when the connection breaks. */
  constructor(client: PoolClient, onWake: () => void = () => {}) {
    this.#client = client;
    client.on("notification", onWake);
    client.on("error", (error) => {
      this.#failure ??= error;
      onWake();
    });
  }

  async query(text: string, values?: unknown[]): Promise<{ rows: unknown[] }> {
    if (this.#failure) throw this.#failure;
    const config = { text, values, query_timeout: QUERY_MS };
    return this.#client.query(config);
  }

  /** How long an idle relay waits for a notification before it looks for rows. */
  get pollMs(): number {
    return this.#isListening ? POLL_MS : POOLER_POLL_MS;
  }

  /** Asks for notifications, except through a pooler, which would lend the listening session to the application. */
  async listen(): Promise<void> {
    // A pooler announces a process id of its own at the login, because it has to route cancel requests.
    const [serving] = await rowsOf<{ id: string }>(this, "SELECT pg_backend_pid()::text AS id");
    this.#isListening = Number(serving?.id) === this.#client.processID;
    if (this.#isListening) await this.query("LISTEN hive_outbox");
  }

  /** Begins a transaction, and locks a batch of the rows that are due at this time. */
  async lock(nowMs: number): Promise<Row[]> {
    await this.query(BEGIN);
    return rowsOf(this, LOCK, [nowMs]);
  }

  /** Changes the rows. It runs a statement even without outcomes, which restarts the transaction's idle timeout. */
  async apply(outcomes: Outcome[]): Promise<void> {
    const idOf = ({ row }: Outcome) => row.id;
    await this.query(DELETE, [outcomes.filter(({ action }) => action === "delete").map(idOf)]);
    const refused = outcomes.filter(({ action }) => action !== "delete");
    if (refused.length > 0) await this.query(REFUSE, [refused.map(idOf), refused.map(dueMsOf), refused.map(errorText)]);
  }

  close(): void {
    if (!this.#isClosed) this.#client.release(true);
    this.#isClosed = true;
  }
}
