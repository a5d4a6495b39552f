// A relay's requests to the nodes, and what each answer means for a row.
import { errorOf, HiveError, hasCode, isUnknownField, type Refusal } from "../base/errors.js";
import { isRecord, Raw } from "../base/json.js";
import type * as Api from "../generated/api.js";
import { Connection, type Request } from "../http/connection.js";
import type { Send } from "../http/send.js";
import { senderFor } from "../http/senders.js";
import type { Logger, Settings } from "../http/settings.js";
import type { Outcome, Row } from "./session.js";
import { checkRequest } from "./spec_check.js";

const TRY_MS = 10_000;
/** Less than the idle timeout of the transaction that holds the rows. */
const TRY_MS_MAX = 40_000;
const CONFLICTS: readonly unknown[] = ["spec.idempotency_key", "spec.unique.key"];
/** An escaped backslash, a surrogate pair, or else a single surrogate, which is captured. */
const ESCAPES = /\\\\|\\ud[89ab]..\\ud[c-f]|(\\ud[89a-f])/gi;

/** A node or proxy has refused a whole list, possibly because of one row. */
class ListRefusal extends HiveError {
  /** Whether the node has named a field of the first row. */
  readonly blamesFirstRow: boolean;

  constructor(error: HiveError, rawField = "") {
    super(error.code, error.message, { field: error.field });
    this.blamesFirstRow = error.code === "invalid_argument" && rawField.startsWith("[0]");
  }
}

function objectOf(text: string): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isRecord(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Reads refusals before a Connection does, because that drops the list index from their field. */
function withListRefusals(send: Send): Send {
  return async (url, request) => {
    const response = await send(url, request);
    if (response.status < 400) return response;
    const problem = objectOf((await response.bytes()).toString());
    const refusal: Refusal = typeof problem?.code === "string" ? problem : {};
    const error = errorOf(refusal, response.status);
    throw hasCode(error, "invalid_argument", "failed_precondition") ? new ListRefusal(error, refusal.field) : error;
  };
}

/** The node refuses such JSON without naming a field, which looks like a proxy's refusal. */
function hasUnpairedSurrogate(json: string): boolean {
  for (const [, unpaired] of json.matchAll(ESCAPES)) if (unpaired) return true;
  return false;
}

/** Why a row must not be sent. The parsed copy has rounded numbers, so it serves only for this check. */
function defectOf({ key, request }: Row): string | undefined {
  if (request === null) return "the request is larger than 16 MiB";
  const spec = objectOf(request);
  if (!spec) return "the request is not a JSON object";
  if (hasUnpairedSurrogate(request)) return "the request has an unpaired surrogate, which UTF-8 cannot hold";
  return key && spec.idempotency_key === key ? undefined : "the request's idempotency_key differs from task_key";
}

/** Whether the node is too old to know a field of a valid row. */
function awaitsUpgrade({ request }: Row, refusal: HiveError): boolean {
  if (!isUnknownField(refusal)) return false;
  try {
    checkRequest(request as string);
    return true;
  } catch {
    return false;
  }
}

function outcomeOf(row: Row, item: Api.TaskResultItem | undefined): Outcome {
  if (item?.task_id && !item.status) return { row, action: "delete", message: item.warning ?? "" };
  if (!item?.status) throw new HiveError("internal", "an item of the response has neither a task nor an error");
  const { code, message } = errorOf(item.status);
  const isFinal = code === "invalid_argument" || (code === "already_exists" && CONFLICTS.includes(item.status.field));
  return { row, action: isFinal ? "set aside" : "postpone", message };
}

/** Creates the tasks of rows. It tries each request once, so that no row stays locked during an outage. */
export class Sender {
  readonly #connection: Connection;
  #tryMs = TRY_MS;

  constructor(settings: Settings, logger: Logger) {
    this.#connection = new Connection(settings, logger, withListRefusals(senderFor(settings)));
  }

  /** Throws `permission_denied` if the credentials cannot create tasks. */
  async checkRights(signal: AbortSignal): Promise<void> {
    const request = { method: "GET", path: "/whoami", signal };
    const { name, operations } = await this.#ask<{ name: string; operations: string[] }>(request);
    if (!operations.includes("CreateTasks")) throw new HiveError("permission_denied", `${name} may not create tasks`);
  }

  /** Yields outcomes after each request. Throws if the nodes cannot take any row now. */
  async *send(rows: Row[], signal: AbortSignal): AsyncGenerator<Outcome[]> {
    const valid: Row[] = [];
    const defective: Outcome[] = [];
    for (const row of rows) {
      const message = defectOf(row);
      if (message) defective.push({ row, action: "set aside", message });
      else valid.push(row);
    }
    if (defective.length > 0) yield defective;
    if (valid.length > 0) yield* this.#sendList(valid, signal);
  }

  async *#sendList(rows: Row[], signal: AbortSignal): AsyncGenerator<Outcome[]> {
    const body = new Raw(`[${rows.map(({ request }) => request).join(",")}]`);
    try {
      const { items } = await this.#ask<Api.CreateTasksResponse>({ method: "POST", path: "/tasks", body, signal });
      if (items?.length !== rows.length) throw new HiveError("internal", "the response has the wrong number of items");
      yield rows.map((row, index) => outcomeOf(row, items[index]));
    } catch (error) {
      if (!(error instanceof ListRefusal)) throw error;
      if (rows.length === 1) {
        const row = rows[0] as Row;
        const action = error.blamesFirstRow && !awaitsUpgrade(row, error) ? "set aside" : "postpone";
        yield [{ row, action, message: error.message }];
        return;
      }
      yield [];
      yield* this.#sendList(rows.slice(0, rows.length >> 1), signal);
      yield* this.#sendList(rows.slice(rows.length >> 1), signal);
    }
  }

  async #ask<Body>(request: Request): Promise<Body> {
    const { url } = this.#connection;
    const sentAt = performance.now();
    try {
      const body = await this.#connection.once<Body>(url, request, this.#tryMs);
      if (performance.now() - sentAt < TRY_MS) this.#tryMs = TRY_MS;
      return body;
    } catch (error) {
      if (!(error instanceof ListRefusal)) this.#connection.leave(url);
      // The batch may be large for a slow link.
      if (performance.now() - sentAt >= this.#tryMs) this.#tryMs = Math.min(2 * this.#tryMs, TRY_MS_MAX);
      throw error;
    }
  }
}
