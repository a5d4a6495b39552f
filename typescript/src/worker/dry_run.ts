// An attempt that replays a journal, and ends where new work would start. It tells no node anything.
import { startTimer } from "../base/duration.js";
import { HiveError } from "../base/errors.js";
import { parse, type Raw } from "../base/json.js";
import type { TaskRef } from "../base/target.js";
import { decode } from "../base/values.js";
import { isBug } from "../durable/checks/bugs.js";
import { type Entry, Key } from "../durable/entries.js";
import { tolerateJournalErrors } from "../durable/event_loop/rejections.js";
import type { Mode } from "../durable/machine/policy.js";
import { runFieldsOf } from "../durable/old_runs.js";
import { misfitSignal } from "../durable/results/values.js";
import type * as Api from "../generated/api.js";
import type { Connection } from "../http/connection.js";
import type { Answer } from "../reports/advice.js";
import { failureOf, TaskError } from "../reports/failures.js";
import { Outbox } from "../reports/outbox.js";
import type { Body } from "../reports/reporter.js";
import { Attempt } from "./attempt.js";
import { FailureLog } from "./failure_log.js";
import type { Around, Services } from "./services.js";

const CHECK_MS = 250;
export const REPLAY_MS = 120_000;

/** Something that would happen to a run under this code. */
interface Finding {
  message: string;
  /** Whether the run would be parked or fail. Otherwise it would log a warning and go on. */
  isBug: boolean;
}

interface Verdict {
  findings: Finding[];
  isFinished: boolean;
  result: unknown;
  next: string[];
  awaited: Api.JournalKey[];
  thrown: { error: unknown } | undefined;
}

type Given = Partial<Api.TaskAssignment> & { journal: Api.JournalPage };

/** What the function may use. */
export interface Surroundings {
  connection?: Connection;
  around?: Around;
}

function required(connection: Connection | undefined): Connection {
  if (connection) return connection;
  throw new HiveError("failed_precondition", "a replay has no node, so it cannot read files outside steps");
}

/** The services of an attempt without a worker. */
export function servicesOf(mode: Mode, connection: () => Connection, around?: Around): Services {
  return {
    get connection(): Connection {
      return connection();
    },
    outbox: new Outbox(async () => undefined), // it never runs
    around,
    failures: new FailureLog({ warn: () => {} }, undefined),
    mode,
    isDraining: () => false,
    isFull: () => true,
    claimStart: () => true,
  };
}

/** Fills in what a node would add to an assignment. */
export function assignmentOf(given: Given): Api.TaskAssignment {
  const journal = { ...given.journal, now_at: undefined }; // so that every retry is due
  const blank = { task_id: "", attempt: 1, inputs: [], inputs_omitted: 0, item_index: 0, item_count: 0 };
  return { ...blank, ...given, journal, ...runFieldsOf(journal) } as Api.TaskAssignment;
}

export class DryRun extends Attempt {
  readonly #findings: Finding[] = [];
  #hasDiverged = false;
  #lastNumber: number;
  readonly #isSaved: boolean;

  /** `given` needs the spec and the whole journal. */
  constructor(task: TaskRef, given: Given, { connection, around }: Surroundings = {}) {
    const services = servicesOf("dry", () => required(connection), around);
    super("", assignmentOf(given), task, services);
    this.#isSaved = !connection;
    const { entries, last_number = 0 } = given.journal;
    this.#lastNumber = entries.reduce((last, { number }) => Math.max(last, number || 0), last_number);
  }

  /** Rejects with a TaskError if the run's input files cannot be fetched, or the time is over. */
  async check(timeoutMs = REPLAY_MS): Promise<Verdict> {
    const ticker = setInterval(() => this.checkProgress(performance.now()), CHECK_MS);
    const release = tolerateJournalErrors();
    let clearTimer = () => {};
    const late = new Promise<never>((_, reject) => {
      clearTimer = startTimer(timeoutMs, () => {
        reject(new TaskError(`the replay has not ended within ${timeoutMs} ms`));
        this.stop("timed_out");
        this.abandon();
      });
    });
    this.begin();
    const { completed, restarted, suspended } = await Promise.race([this.execute(), late]).finally(() => {
      this.end();
      clearTimer();
      clearInterval(ticker);
      release();
    });
    if (!this.isPrepared) throw this.thrown?.error;
    const isFinished = Boolean(completed ?? restarted);
    if (this.isWorkflow && !this.#findings.some((finding) => finding.isBug)) this.#judgeEnd(isFinished);
    const stored = completed?.result as Raw | undefined;
    return {
      findings: this.#findings,
      isFinished,
      result: stored && decode(parse(stored.text), completed?.content_type),
      next: (suspended?.awaited ?? []).map((key) => String(Key.of({ key } as Entry))),
      awaited: suspended?.awaited ?? [],
      thrown: this.thrown,
    };
  }

  /** Answers a marker as a node would. No other entry gets here. */
  override ask({ record }: Body, onAnswer: (answer: Answer) => void): void {
    this.#hasDiverged ||= record?.passed_by !== undefined;
    const entry = record?.key && { ...record, ...record.step, number: ++this.#lastNumber };
    const journal = { entry, closed: [], known_number: this.#lastNumber, last_number: this.#lastNumber };
    queueMicrotask(() => onAnswer({ journal } as unknown as Answer));
  }

  override readJournal(): Promise<Api.JournalPage> {
    return Promise.reject(new HiveError("unavailable", "a rehearsal reads the journal only once"));
  }

  override renewFiles(): undefined {
    return undefined;
  }

  override warn(message: string): void {
    this.#findings.push({ message, isBug: false });
  }

  override logBranchError(error: unknown): void {
    if (this.phase !== "running") return;
    this.warn(`an error in an unawaited branch is not handled: ${failureOf(error).message}`);
  }

  /** `replay` throws for any finding, and released tests may hold journals with other prompts. */
  override noteFinding(finding: Finding & { kind: string }): void {
    if (finding.isBug || finding.kind !== "prompt" || !this.#isSaved) this.#findings.push(finding);
  }

  /** The end of a completed run also cancels its children, so only a cancel that the function has met counts. */
  protected override isResultCanceled(): boolean {
    return super.isResultCanceled() && Boolean(this.replayer.machine.metCancel);
  }

  /** Stores and sends nothing. */
  protected override async settle(report: Body): Promise<Body> {
    return report;
  }

  /** Foresees what the next waking would find. */
  #judgeEnd(isFinished: boolean): void {
    const { thrown, task } = this;
    const { machine } = this.replayer;
    if (thrown) {
      const { message } = failureOf(thrown.error);
      const hasDiverged = machine.hasUnasked || machine.hasGoneFurther;
      if (hasDiverged || (isBug(thrown.error, task.config.retryIf) && !misfitSignal(thrown.error))) {
        this.#findings.push({ message: `the function throws ${message}`, isBug: true });
      } else if (misfitSignal(thrown.error)) {
        this.warn(`the signal ${misfitSignal(thrown.error)} would be rejected: ${message}`);
      }
    } else if (machine.hasUnasked && !this.#hasDiverged) {
      const message = `the code has changed: it does not ask for ${machine.passedBy().join(", ")}`;
      const stops = machine.hasSkippedUndo || !isFinished;
      this.#findings.push({ message, isBug: stops });
    }
  }
}
