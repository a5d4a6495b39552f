// An application's side of the outbox: writing a task as a row, and finding that task later.
// biome-ignore-all lint/complexity/noArguments: checkArguments also needs those that have no parameter
import { randomBytes } from "node:crypto";
import { checkArguments, type OptionsAt, optionsOf, promises } from "../base/arguments.js";
import { checkCreate } from "../base/creates.js";
import { confirmHeldEnd } from "../base/held_end.js";
import { optionsFor } from "../base/defaults.js";
import { HiveError, invalid } from "../base/errors.js";
import { stringify } from "../base/json.js";
import { TASK_OPTIONS, type TaskOptions, taskSpec } from "../base/options.js";
import { runSubmitHooks } from "../base/submit_hooks.js";
import { refOf, type Target, type TaskRef } from "../base/target.js";
import { outputOf, roundTrip } from "../base/values.js";
import { type Client, clientOf } from "../client/client.js";
import { traced } from "../client/tracing.js";
import type { Handle } from "../client/handle.js";
import type * as Api from "../generated/api.js";
import { isPool, type Queryable, rowsOf } from "./database.js";
import { checkRequest } from "./spec_check.js";
import { checkKey, REQUEST_BYTES_MAX } from "./table.js";

const KEY_LABEL = "hive.outbox";
const LABELS_MAX = 32;
const DELAY_DAYS_MAX = 3650;
const DAY_MS = 86_400_000;
// pg_notify() returns void, which some ORMs cannot read.
const INSERT = `WITH added AS (
  INSERT INTO hive_outbox (task_key, request, created_ms, due_ms, refusals, error) VALUES ($1, $2, $3, 0, 0, '')
) SELECT pg_notify('hive_outbox', '')::text WHERE current_setting('hive.outbox_notify', true) IS DISTINCT FROM 'off'`;
const TRANSACTION_ID = "SELECT txid_current()::text AS id";
const INSERT_IN_TRANSACTION = `WITH added AS (
  INSERT INTO hive_outbox (task_key, request, created_ms, due_ms, refusals, error)
  SELECT $1, $2, $3, 0, 0, '' WHERE txid_current()::text = $4 RETURNING 1
) SELECT CASE WHEN current_setting('hive.outbox_notify', true) IS DISTINCT FROM 'off'
  THEN pg_notify('hive_outbox', '')::text END FROM added`;

/** The node has refused a row for good, so it has no task. */
export class SetAsideError extends HiveError {
  /** Always `"SetAsideError"`. */
  override name = "SetAsideError";

  /** Sets the code `failed_precondition`. {@link find} creates this error from the row. */
  constructor(
    /** Identifies the row for `outbox.retry` and `outbox.discard`. */
    readonly key: string,
    /** The error with which the node has refused the row. */
    readonly reason: string,
  ) {
    const nextStep = "fix the cause and call outbox.retry(), or call outbox.discard()";
    super("failed_precondition", `the outbox row ${key} is set aside: ${reason}`, { nextStep });
  }
}

/** The start as an absolute time, so that the wait in the table does not add to a delay. */
function startOf({ delay_ms, not_before_at }: Api.TaskSpec, nowMs: number): string | undefined {
  if (!delay_ms) return not_before_at;
  if (delay_ms > DELAY_DAYS_MAX * DAY_MS) throw invalid("delay", `must be at most ${DELAY_DAYS_MAX} days`);
  return new Date(Math.max(nowMs + delay_ms, not_before_at ? Date.parse(not_before_at) : 0)).toISOString();
}

function requestOf(spec: Api.TaskSpec, key: string, nowMs: number): string {
  const labels = { ...spec.labels, [KEY_LABEL]: key };
  if (Object.keys({ ...spec.context_labels, ...labels }).length > LABELS_MAX) {
    throw invalid("labels", `must be at most ${LABELS_MAX - 1}, because the outbox adds one`);
  }
  const start = { delay_ms: undefined, not_before_at: startOf(spec, nowMs) };
  const request = stringify({ ...spec, ...start, idempotency_key: key, labels }, "options");
  checkRequest(request);
  if (Buffer.byteLength(request) <= REQUEST_BYTES_MAX) return request;
  throw invalid("payload", "is larger than the outbox's limit of 16 MiB", "store the data elsewhere, and pass its id");
}

/** Rows reach the node in any order, so the last one to arrive need not be the newest. */
function checkOnConflict({ unique }: Api.TaskSpec): void {
  const choice = String(unique?.on_conflict);
  if (!["replace", "restart"].includes(choice.toLowerCase())) return;
  const reason = "the outbox does not keep the order of commits";
  const problem = `"${choice}" can cancel the task of a later commit, because ${reason}`;
  const advice = 'set lasting to "waiting" instead, and let the task read the current data';
  throw invalid("unique.on_conflict", problem, advice);
}

/** Inserts a row after an asynchronous check, unless the caller's transaction has ended meanwhile. */
async function insertAfter(validation: Promise<unknown>, connection: Queryable, row: unknown[]): Promise<void> {
  const readId = async () => (await rowsOf<{ id: string }>(connection, TRANSACTION_ID))[0]?.id;
  // Both queries are queued before the caller's next one. Their ids differ only in autocommit mode.
  const [first, second] = await Promise.all([readId(), readId(), validation]);
  if (first !== second) {
    await rowsOf(connection, INSERT, row);
  } else if ((await rowsOf(connection, INSERT_IN_TRANSACTION, [...row, first])).length === 0) {
    const message = "the task was not submitted, because its transaction ended while the input was being validated";
    throw new HiveError("failed_precondition", message, { nextStep: "await outbox.submit() before you commit" });
  }
}

/**
 * Writes a task into the connection's transaction, and returns its key for {@link find}. Needs no node: a relay creates
 * the task after the commit. Await the call before you end the transaction.
 */
export async function submit<Input = unknown>(
  connection: Queryable,
  target: Target<Input, unknown>,
  input?: NoInfer<Input>,
  options?: TaskOptions,
): Promise<string> {
  checkArguments("outbox.submit", arguments, promises("connection", "target", "input", TASK_OPTIONS));
  if (isPool(connection)) {
    const nextStep = "pass the client from pool.connect() that has run BEGIN";
    throw invalid("connection", "is a pool, which would commit the row outside your transaction", nextStep);
  }
  const task = refOf(target);
  const { type, config } = task;
  if (!type) throw invalid("task", "must not be empty");
  const spec = runSubmitHooks(task.app, taskSpec(type, input, optionsFor(task, options)), input);
  checkOnConflict(spec);
  if (task.app && spec.unique) spec.keeps_merged_key = true;
  checkCreate(`the task ${type}`, spec.idempotency_key);
  // Without the prefix, the node would take the key for a client's temporary one, and purge it early.
  const key = spec.idempotency_key || `outbox-${randomBytes(16).toString("hex")}`;
  checkKey(key, "idempotencyKey");
  const nowMs = Date.now();
  const request = requestOf(traced(spec), key, nowMs);
  const row = [key, request, nowMs];
  // An await before the first query would let the caller's ROLLBACK overtake it.
  const verdict = config.input?.["~standard"].validate(roundTrip(input, "payload"));
  const isSettled = !verdict || !("then" in verdict);
  if (verdict && isSettled) outputOf(verdict, "payload");
  const validation = isSettled ? undefined : verdict.then((settled) => outputOf(settled, "payload"));
  const held = confirmHeldEnd();
  if (validation || held) await insertAfter(Promise.all([validation, held]), connection, row);
  else await rowsOf(connection, INSERT, row);
  return key;
}

async function taskIdOf(client: Client, key: string): Promise<string | undefined> {
  const { tasks } = await client.request<Api.ListTasksResponse>("GET", "/tasks", { query: { idempotency_key: key } });
  // A direct submit can use the same idempotency key. A task with another key is one that the row was merged into.
  return tasks.find(({ spec }) => spec.labels?.[KEY_LABEL] || spec.idempotency_key !== key)?.id;
}

const FIND_OPTIONS = optionsOf<OptionsAt<typeof find, 3>>()(["client"]);

/**
 * Finds the task of a key, or returns `undefined` while its row waits for a relay. Throws {@link SetAsideError}, or
 * `not_found` if the row was never committed or its task has been purged.
 *
 * @param connection A client or a pool of the database that has the outbox.
 * @param key What {@link submit} has returned.
 * @param task The task function, which gives the result its type.
 * @param options Chooses the cluster to ask.
 * @param options.client Looks the task up. Default: the client of the function's app, or else `getClient()`.
 */
export async function find<Result = unknown>(
  connection: Queryable,
  key: string,
  task?: TaskRef<never, Result>,
  { client = clientOf(task) }: { client?: Client } = {},
): Promise<Handle<Result> | undefined> {
  checkArguments("outbox.find", arguments, promises("connection", "key", "task", FIND_OPTIONS));
  checkKey(key, "key");
  if (task !== undefined && !task?.config) throw invalid("task", "must be a task function or undefined");
  // A relay deletes a row only after its task exists, so in this order one of the two is seen.
  const [row] = await rowsOf<{ waits: boolean; error: string }>(
    connection,
    "SELECT due_ms IS NOT NULL AS waits, error FROM hive_outbox WHERE task_key = $1 ORDER BY waits DESC, id LIMIT 1",
    [key],
  );
  if (row?.waits) return undefined;
  if (row) throw new SetAsideError(key, row.error);
  const taskId = await taskIdOf(client, key);
  if (taskId) return client.handle(taskId, task);
  const causes = "its transaction has not committed, its task was purged, or another task had its unique key";
  throw new HiveError("not_found", `no outbox row or task has the key ${key}: ${causes}`, { field: "key" });
}
