import type * as Api from "../generated/api.js";

/** The API's error codes, and those of failed work. */
export type ErrorCode =
  | "invalid_argument"
  | "not_found"
  | "already_exists"
  | "failed_precondition"
  | "resource_exhausted"
  | "unavailable"
  | "not_leader"
  | "deadline_exceeded"
  | "permission_denied"
  | "data_loss"
  | "internal"
  | "task_failed"
  | "task_canceled"
  | "step_failed"
  | "signal_timeout"
  | "approval_rejected"
  | "request_rejected"
  | "request_unanswered";

interface Details {
  cause?: unknown;
  field?: string;
  nextStep?: string;
  retryAfter?: number;
}

/** A call has failed. After `unavailable`, a change may have been applied all the same. */
export class HiveError extends Error {
  /** `"HiveError"`, or the name of a subclass. To tell failures apart, use `code` or `instanceof`. */
  override name = "HiveError";
  /** The kind of failure, such as `not_found` or `unavailable`. Test this, and not the text of the message. */
  readonly code: ErrorCode;
  /** The input that is at fault; empty if there is none. */
  readonly field: string;
  /** A suggested fix; empty if there is none. */
  readonly nextStep: string;
  /** The milliseconds after which the node wants to be asked again; 0 if it does not say. */
  readonly retryAfter: number;

  /** Appends `details.nextStep` to the message. To fail a task from a handler, throw a `TaskError` instead. */
  constructor(code: ErrorCode, message: string, details: Details = {}) {
    super(details.nextStep ? `${message}; ${details.nextStep}` : message, details);
    this.code = code;
    this.field = details.field ?? "";
    this.nextStep = details.nextStep ?? "";
    this.retryAfter = details.retryAfter ?? 0;
  }
}

type RemoteError = Pick<Api.TaskError, "type" | "traceback">;

/** The worker's stack trace, as a cause, so that Node.js prints it below the local one. */
function causeOf(remote: RemoteError | undefined): ErrorOptions {
  if (!remote?.traceback) return {};
  return { cause: Object.assign(new Error("on the worker"), { stack: `On the worker:\n${remote.traceback}` }) };
}

/** The task whose result was wanted has failed. */
export class TaskFailedError extends HiveError {
  /** `"TaskFailedError"`, or `"TaskCanceledError"` for that subclass. */
  override name = "TaskFailedError";
  /** The task that has ended, for `client.handle`. Empty for a child that the node has refused to create. */
  readonly taskId: string;
  /** The node's code for why the task has ended, such as `handler_error` or `run_timeout`. */
  readonly reason: string;
  /** The class of the error on the worker; empty if no error ended the task. */
  readonly errorType: string;

  /**
   * `handle.result` and `ctx.call` create this error. Create one yourself to simulate that in a test.
   *
   * @param task.id Becomes `taskId`.
   * @param task.reason Becomes `reason`. Default: empty.
   * @param task.error Its `type` becomes `errorType`, and its `traceback` becomes the stack of `cause`.
   */
  constructor(message: string, task: { id: string; reason?: string; error?: RemoteError }) {
    super("task_failed", message, causeOf(task.error));
    this.taskId = task.id;
    this.reason = task.reason ?? "";
    this.errorType = task.error?.type ?? "";
  }
}

/** The task whose result was wanted was canceled, or is a step that its plan has skipped. */
export class TaskCanceledError extends TaskFailedError {
  /** Always `"TaskCanceledError"`. */
  override name = "TaskCanceledError";
  /** Tells a cancel from a failure, because both are instances of {@link TaskFailedError}. */
  override readonly code = "task_canceled";
}

/** A step has failed its last try. The error is the same live and on replay, so it is never the step's own. */
export class StepFailed extends HiveError {
  /** Always `"StepFailed"`. The class of the step's own error is in `errorType`. */
  override name = "StepFailed";
  /** The step's name and count, such as `charge#2`. */
  readonly step: string;
  /** The class of the step's error. */
  readonly errorType: string;

  /** Sets the code `step_failed`. The traceback of `remote` becomes the stack of `cause`. */
  constructor(step: string, message: string, remote?: RemoteError) {
    super("step_failed", `the step ${step} failed: ${message}`, causeOf(remote));
    this.step = step;
    this.errorType = remote?.type ?? "";
  }
}

/** `ctx.signal` has reached its timeout. If uncaught, the run undoes its blocks and fails. */
export class SignalTimeoutError extends HiveError {
  /** Always `"SignalTimeoutError"`. The name of the signal is in `signal`. */
  override name = "SignalTimeoutError";
  /** The signal's name. */
  readonly signal: string;

  /** Sets the code `signal_timeout`, and builds the message from the signal's name. */
  constructor(signal: string) {
    super("signal_timeout", `no signal '${signal}' came in time`, { nextStep: "catch this error, or pass a default" });
    this.signal = signal;
  }
}

/** The answer to `ctx.approval`. */
export interface Approval {
  /** False after a rejection or a timeout. `ctx.approval` returns those only with `allowRejection`. */
  approved: boolean;
  /** True if nobody has answered within the `timeout`. Then `by` and `at` are empty. */
  timedOut: boolean;
  /** The comment that came with the answer, such as the reason for a rejection; empty if there is none. */
  message: string;
  /** The JSON value that the approver has passed as `data`, if any. No schema has checked it. */
  data: unknown;
  /** Who answered. */
  by: string;
  /** The time of the answer, in ISO 8601. */
  at: string;
}

/** An approval was rejected or has timed out. If uncaught, the run undoes its blocks and fails. */
export class ApprovalRejectedError extends HiveError {
  /** Always `"ApprovalRejectedError"`, also after a timeout. */
  override name = "ApprovalRejectedError";
  /** Who has rejected it and why, or `timedOut`. */
  readonly answer: Approval;

  /** Sets the code `approval_rejected`, and builds the message from the approval's name and its answer. */
  constructor(approval: string, answer: Approval) {
    const rejection = `was rejected${answer.by && ` by ${answer.by}`}${answer.message && `: ${answer.message}`}`;
    const message = `the approval ${approval} ${answer.timedOut ? "has no answer in time" : rejection}`;
    super("approval_rejected", message, { nextStep: "to go on, catch this error, or pass allowRejection: true" });
    this.answer = answer;
  }
}

interface RequestIdentity {
  taskId: string;
  idempotencyKey: string;
}

/** A request has ended without a reply. */
export class RequestError extends HiveError {
  /** The task that has the request; empty if no node has said which. */
  readonly taskId: string;
  /** Repeat the request with this key to ask for its reply again. Empty for `ctx.ask`. */
  readonly idempotencyKey: string;

  /** `request` gives the `taskId` and the `idempotencyKey`. */
  constructor(code: ErrorCode, message: string, request: RequestIdentity) {
    super(code, message);
    this.taskId = request.taskId;
    this.idempotencyKey = request.idempotencyKey;
  }
}

/** The function has rejected a request with this message, or the request did not fit its schema. */
export class RequestRejectedError extends RequestError {
  /** Always `"RequestRejectedError"`. */
  override name = "RequestRejectedError";

  /** Sets the code `request_rejected`. `request` gives the `taskId` and the `idempotencyKey`. */
  constructor(message: string, request: RequestIdentity) {
    super("request_rejected", message, request);
  }
}

/** The task has ended or restarted without replying. A retry of the task may still reply. */
export class RequestUnansweredError extends RequestError {
  /** Always `"RequestUnansweredError"`. */
  override name = "RequestUnansweredError";

  /** Sets the code `request_unanswered`. `request` gives the `taskId` and the `idempotencyKey`. */
  constructor(message: string, request: RequestIdentity) {
    super("request_unanswered", message, request);
  }
}

/** The sender has stopped waiting. The function may still handle the request. */
export class RequestTimeoutError extends RequestError {
  /** Always `"RequestTimeoutError"`. */
  override name = "RequestTimeoutError";

  /** Sets the code `deadline_exceeded`. `request` gives the `taskId` and the `idempotencyKey`. */
  constructor(message: string, request: RequestIdentity) {
    super("deadline_exceeded", message, request);
  }
}

/** A value exceeds a size limit. */
export class TooLargeError extends HiveError {
  constructor(field: string, subject: string, bytes: number, bytesMax: number) {
    const nextStep = "store large data with ctx.files.put or in a database, and pass on a reference";
    super("invalid_argument", `${subject} has ${bytes} bytes, but the limit is ${bytesMax}`, { field, nextStep });
  }
}

/** The reason of `ctx.abortSignal`, and what a journal call throws when its task is canceled. */
export class TaskStoppedError extends Error {
  /** Always `"TaskStoppedError"`, so a check for `"AbortError"` does not match it. */
  override name = "TaskStoppedError";
}

/** An error about one input. */
export function invalid(field: string, problem: string, nextStep?: string): HiveError {
  return new HiveError("invalid_argument", `${field}: ${problem}`, { field, nextStep });
}

/** Whether `error` is a HiveError with one of these codes. */
export function hasCode(error: unknown, ...codes: ErrorCode[]): error is HiveError {
  return error instanceof HiveError && codes.includes(error.code);
}

/** Whether the node does not know a field of the request. Only its words tell that from an invalid value. */
export function isUnknownField(error: unknown): error is HiveError {
  return hasCode(error, "invalid_argument") && error.message.includes("unknown field");
}

/** The answer had no error code of hive's, so something in front of the node has given it. */
export class ProxyError extends HiveError {}

// For responses that do not come from a node, such as those of a proxy. Any other status, such as 404, says nothing
// about the request, and counts as an outage.
const CODE_OF_STATUS: Record<number, ErrorCode> = {
  400: "invalid_argument",
  401: "permission_denied",
  403: "permission_denied",
  413: "invalid_argument",
  421: "not_leader",
  429: "resource_exhausted",
  502: "unavailable",
  503: "unavailable",
  504: "deadline_exceeded",
};

/** A problem document, or the status of one item of a batch. */
export interface Refusal {
  code?: string;
  detail?: string;
  message?: string;
  field?: string;
  next?: string;
}

/** The node's text often has no subject, as in "must be an integer", or only the last part of the field. */
function withField(message: string, field: string): string {
  const subject = [`${field}: `, `${field.split(".").pop()}: `].find((one) => message.startsWith(one)) ?? "";
  return `${field}: ${message.slice(subject.length)}`;
}

const UNKNOWN_FIELD_ADVICE = "check the name, and that all nodes run release 1.4.0 or later";

/** The error that a refusal stands for. */
export function errorOf(refusal: Refusal, status = 0, retryAfter = 0): HiveError {
  const code = (refusal.code as ErrorCode | undefined) ?? CODE_OF_STATUS[status] ?? "internal";
  if (status && !refusal.code && ![413, 421, 429, 502, 503, 504].includes(status)) {
    const nextStep = "check that the URL points to a node's HTTP API, and check any proxy in front of it";
    const text = `the answer with HTTP status ${status} did not come from a node`;
    return new ProxyError(CODE_OF_STATUS[status] ?? "unavailable", text, { nextStep });
  }
  const message = refusal.detail ?? refusal.message ?? `the node answered with HTTP status ${status}`;
  const field = refusal.field?.replace(/^(\[0\]\.|spec\.)/, "");
  return new HiveError(code, field && code === "invalid_argument" ? withField(message, field) : message, {
    field,
    nextStep: refusal.next ?? (message === "unknown field" ? UNKNOWN_FIELD_ADVICE : undefined),
    retryAfter,
  });
}
