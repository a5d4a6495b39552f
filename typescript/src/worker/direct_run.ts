// One task of a direct call, through all its restarts.
import { randomUUID } from "node:crypto";
import { invalid } from "../base/errors.js";
import { isRecord } from "../base/json.js";
import { isWorkflow, type TaskRef } from "../base/target.js";
import { BINARY_TYPE, roundTrip } from "../base/values.js";
import type * as Api from "../generated/api.js";
import type { Body } from "../reports/reporter.js";
import { DirectAttempt, type Family, type Given } from "./direct_attempt.js";
import type { Child, Message, Outcome } from "./direct_journal.js";

/** An id that no node knows. It is unique, because step keys begin with it. */
export function newId(): string {
  return `direct-${randomUUID()}`;
}

function outcomeOf({ completed, failed, parked }: Body): Outcome {
  if (completed) {
    const { content_type } = completed;
    const value = roundTrip(completed.result, "result");
    const isEmptyBytes = content_type === BINARY_TYPE && isRecord(value) && value.base64 === ""; // the node omits them
    return isEmptyBytes ? { outcome: "completed" } : { outcome: "completed", value, content_type };
  }
  const failure = failed ?? parked;
  if (!failure) return { outcome: "failed", child_state: "canceled", message: "the task was stopped" };
  const { message, error } = failure;
  return { outcome: "failed", child_state: "failed", child_reason: "handler_error", message, error };
}

export class Run implements Child {
  readonly id = newId();
  readonly ended: Promise<Outcome>;
  /** What the handler has thrown. */
  thrown: { error: unknown } | undefined;
  hasEnded = false;
  wouldBeRetried = false;
  #attempt: DirectAttempt | undefined;

  constructor(family: Family, task: TaskRef, given: Given) {
    if (given.spec.input_files?.length) {
      throw invalid("files", `a direct call cannot fetch the input files of ${task.type}`, "test it with a Server");
    }
    const signals = Object.entries(given.signals ?? {}).flatMap(([name, values]) =>
      values.map((value) => ({ name, value: roundTrip(value, `signals.${name}`) })),
    );
    const requests = (given.requests ?? []).map(([name, value], index) => ({
      name,
      value: roundTrip(value, `requests[${index}]`),
      isRequest: true,
    }));
    this.ended = this.#run(family, task, given, [...signals, ...requests]);
  }

  signal(name: string, value: unknown): void {
    this.receive({ name, value });
  }

  receive(message: Message): void {
    this.#attempt?.memory.addSignal(message);
    this.#attempt?.wake();
  }

  stop(): void {
    this.#attempt?.halt();
  }

  async #run(family: Family, task: TaskRef, given: Given, firstSignals: Message[]): Promise<Outcome> {
    let signals = firstSignals;
    const labels = { ...given.spec.context_labels, ...given.spec.labels };
    let spec: Api.TaskSpec = { ...given.spec, labels, outputs: undefined };
    for (let generation = 0; ; generation++) {
      let attempt = new DirectAttempt(family, task, this.id, generation, { ...given, spec });
      this.#attempt = attempt;
      for (const signal of signals) attempt.memory.addSignal(signal);
      const running = attempt.run();
      if (generation > 0) family.countSkip();
      let { report, thrown } = await running;
      while (report.suspended && !attempt.stopReason) {
        attempt = new DirectAttempt(family, task, this.id, generation, { ...given, spec }, attempt);
        this.#attempt = attempt;
        ({ report, thrown } = await attempt.run());
      }
      const { restarted, parked } = report;
      this.thrown = thrown;
      const hasDefaults = !(spec.retry?.max_attempts || task.options.maxAttempts || isWorkflow(task));
      this.wouldBeRetried = hasDefaults && Boolean(report.failed?.is_retryable);
      // On a node, the parent of a parked child waits for a fix, and never gets an error that it could catch.
      if (parked) family.fail(thrown ? thrown.error : new Error(parked.message));
      this.hasEnded = !restarted || Boolean(attempt.stopReason);
      signals = this.hasEnded ? [] : attempt.memory.untakenSignals(report.journal?.taken_signals ?? []);
      attempt.memory.endRequests(signals);
      if (!restarted || this.hasEnded) return outcomeOf(report);
      spec = { ...spec, payload: roundTrip(restarted.payload, "payload"), content_type: restarted.content_type };
    }
  }
}
