// Checks new code against the journals of a cluster's unfinished runs.
import { optionsOf } from "../base/arguments.js";
import { type Duration, milliseconds } from "../base/duration.js";
import { hasCode } from "../base/errors.js";
import { isWorkflow, type TaskRef } from "../base/target.js";
import { decode, validate } from "../base/values.js";
import { Client } from "../client/client.js";
import { hasHistory, Key } from "../durable/entries.js";
import type * as Api from "../generated/api.js";
import { TaskError } from "../reports/failures.js";
import { completeAssignment, readInputs, readJournal } from "./assignment.js";
import { DryRun } from "./dry_run.js";
import type { Around } from "./services.js";

const RUNS_AT_A_TIME = 8;
const READS_MAX = 5;
const UNFINISHED: Api.TaskState[] = ["scheduled", "blocked", "queued", "leased", "running"];

/** Which unfinished runs `rehearse` checks against the new code, and how it replays them. */
export interface RehearseOptions {
  /** Checks only the runs that are pinned to this version, or with an empty text those without a pin. */
  version?: string;
  /** Limits the replay of one run. Default: 2 minutes. */
  timeout?: Duration;
  /** Runs the worker's `around` hook, for code that needs what it sets up. */
  withHooks?: boolean;
  /** Called after each run, with the results so far. */
  onProgress?: (rehearsal: Readonly<Rehearsal>) => void;
  /** Stops before the next run, and makes `rehearse` reject with the signal's reason. */
  signal?: AbortSignal;
}

export const REHEARSE_OPTIONS = optionsOf<RehearseOptions>()(
  ["version", "timeout", "withHooks", "onProgress", "signal"],
);

/** A run that would warn or meet a bug, or that could not be replayed. */
export interface RehearsedRun {
  /** Identifies the run for `client.handle` and `hivectl task journal`. */
  taskId: string;
  /** The workflow whose code was checked, such as `shop.order`. */
  taskType: string;
  /** The version that it is pinned to, or an empty text. */
  version: string;
  /** The worst finding. `"unchecked"` means that the replay could not be completed, so the run may or may not fit. */
  outcome: "bug" | "warning" | "unchecked";
  /** One text for each finding, or the reason why the run is unchecked. */
  messages: string[];
}

/** What `rehearse` has found. All selected runs fit the new code if it lists none. */
export interface Rehearsal {
  /** How many runs were replayed. */
  checked: number;
  /** Sorted by id. Runs that fit the code are left out. */
  runs: RehearsedRun[];
  /**
   * The suspended runs whose replay did not end at their wait for a signal, if any, with the outcome `"unchecked"`.
   * They are not in `runs`, because the wait may still follow, for example behind a new step.
   */
  unconfirmed?: RehearsedRun[];
}

type Verdict = { outcome: RehearsedRun["outcome"] | "unconfirmed"; messages: string[] } | "fits" | "ended";

/** What a worker would be given for a run, or undefined if the run has ended. */
async function readRun(client: Client, taskId: string) {
  const connection = Client.connectionOf(client);
  for (let reads = 1; ; reads++) {
    const journal = await readJournal(connection, taskId, {});
    const given = { task_id: taskId, journal, inputs: [] as Api.StepInput[], inputs_omitted: 0 };
    await completeAssignment(connection, given as Api.TaskAssignment);
    const { spec, status, step_name, item, item_index, array_task_id } = await client.handle(taskId).get();
    if (!UNFINISHED.includes(status.state)) return undefined;
    if ((status.journal?.generation ?? 0) !== journal.generation) {
      if (reads < READS_MAX) continue;
      throw new TaskError("the run restarts faster than it can be read");
    }
    if (status.plan_id) given.inputs = await readInputs(connection, taskId);
    const array = array_task_id ? await client.handle(array_task_id).get() : undefined;
    const place = { step_name: array ? array.step_name : step_name, item_count: array ? (array.items?.total ?? 1) : 0 };
    return { ...given, ...place, spec, attempt: status.attempt + 1, item, item_index };
  }
}

interface Stage {
  client: Client;
  tasks: readonly TaskRef[];
  around: Around | undefined;
  timeoutMs: number | undefined;
}

/** Why an open child cannot start. Empty if it can, or if its code is elsewhere. */
async function obstacleTo({ client, tasks }: Stage, { app }: TaskRef, childId: string): Promise<string> {
  try {
    const { spec, status } = await client.handle(childId).get();
    if (!UNFINISHED.includes(status.state)) return "";
    const { type = "" } = spec;
    const task = tasks.find((one) => one.type === type);
    if (!task) return app?.lacks(type) ? `the app no longer has ${type}` : "";
    // An item has an input of its own, and a run its own replay.
    if (!task.config.input || status.is_array || status.journal) return "";
    await validate(task.config.input, decode(spec.payload, spec.content_type), "payload");
  } catch (error) {
    if (hasCode(error, "invalid_argument")) return error.message;
    if (!hasCode(error, "not_found")) throw error; // or it has ended and was purged
  }
  return "";
}

/** A signal that the run is suspended for, but its replay does not await. A deployment does not wake such a run. */
async function missedSignal(client: Client, taskId: string, { entries }: Api.JournalPage, awaited: Api.JournalKey[]) {
  const open = entries.filter(({ key, outcome }) => key?.kind === "signal" && !outcome);
  const missed = new Set(open.map((entry) => Key.of(entry).id));
  for (const key of awaited) missed.delete(Key.of({ key }).id);
  if (missed.size === 0) return undefined;
  // A wait that has timed out also leaves an open entry.
  const asked = await readJournal(Client.connectionOf(client), taskId, { only_asked: true });
  return asked.entries.map(Key.of).find(({ id }) => missed.has(id));
}

async function verdictOf(stage: Stage, task: TaskRef, taskId: string): Promise<Verdict> {
  const { client, around, timeoutMs } = stage;
  try {
    const given = await readRun(client, taskId);
    if (!given) return "ended";
    // Published values and signals also give a task a journal. A replay would repeat that task's effects.
    if (!isWorkflow(task) && !hasHistory(given.journal)) return "fits";
    const connection = Client.connectionOf(client);
    const { findings, isFinished, awaited } = await new DryRun(task, given, { connection, around }).check(timeoutMs);
    for (const { child_task_id: id, outcome, is_plan } of given.journal.entries) {
      const obstacle = id && !outcome && !is_plan && (await obstacleTo(stage, task, id));
      if (obstacle) findings.push({ message: `its child ${id} cannot start: ${obstacle}`, isBug: true });
    }
    if (findings.length === 0) {
      const signal = await missedSignal(client, taskId, given.journal, awaited);
      if (!signal) return "fits";
      const problem = `the run waits for the signal '${signal.name}', but the replay does not end at that wait`;
      const advice = "if the code has dropped it, the run still waits, so send the signal or restore the wait";
      return { outcome: isFinished ? "warning" : "unconfirmed", messages: [`${problem}; ${advice}`] };
    }
    const outcome = findings.some(({ isBug }) => isBug) ? "bug" : "warning";
    return { outcome, messages: findings.map(({ message }) => message) };
  } catch (error) {
    if (hasCode(error, "not_found")) return "ended"; // and purged
    if (!(error instanceof TaskError)) throw error;
    return { outcome: "unchecked", messages: [error.message] };
  }
}

async function* runsOf(client: Client, tasks: readonly TaskRef[], version: string | undefined) {
  for (const task of tasks) {
    const filter = { type: task.type, states: UNFINISHED, has_journal: true, version: version || undefined };
    for await (const run of client.listTasks(filter)) {
      if (version !== "" || !run.status.run?.version) yield { task, run };
    }
  }
}

export async function rehearse(
  { client, tasks, around }: { client: Client; tasks: readonly TaskRef[]; around: Around | undefined },
  { version, timeout, withHooks, onProgress, signal }: RehearseOptions,
): Promise<Rehearsal> {
  const timeoutMs = milliseconds(timeout, "timeout");
  const stage = { client, tasks, around: withHooks ? around : undefined, timeoutMs };
  const rehearsal: Rehearsal = { checked: 0, runs: [] };
  const unconfirmed: RehearsedRun[] = [];
  const runs = runsOf(client, tasks, version);
  const checkRuns = async () => {
    for await (const { task, run } of runs) {
      signal?.throwIfAborted();
      let verdict = await verdictOf(stage, task, run.id);
      // The pages of a journal that is being written may not fit together.
      if (typeof verdict === "object" && run.status.state !== "blocked") verdict = await verdictOf(stage, task, run.id);
      if (verdict === "ended") continue;
      if (verdict === "fits" || verdict.outcome !== "unchecked") rehearsal.checked++;
      if (verdict !== "fits") {
        const { outcome, messages } = verdict;
        const listed = { taskId: run.id, taskType: task.type, version: run.status.run?.version ?? "" };
        if (outcome === "unconfirmed") unconfirmed.push({ ...listed, outcome: "unchecked", messages });
        else rehearsal.runs.push({ ...listed, outcome, messages });
      }
      onProgress?.(rehearsal);
    }
  };
  await Promise.all(Array.from({ length: RUNS_AT_A_TIME }, checkRuns));
  for (const list of [rehearsal.runs, unconfirmed]) list.sort((left, right) => (left.taskId < right.taskId ? -1 : 1));
  return unconfirmed.length > 0 ? { ...rehearsal, unconfirmed } : rehearsal;
}
