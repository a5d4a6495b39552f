// What to do about a refused report. The node decides; docs/internals/worker-protocol.md lists its answers.
import { parse, stringify } from "../base/json.js";
import type * as Api from "../generated/api.js";

/** The actions that this release can follow. */
const ACTIONS: (Api.ReportAdviceAction | undefined)[] = [
  "send_again",
  "send_without",
  "drop",
  "fail_step",
  "fail_attempt",
  "stop_attempt",
  "replay",
];
const OPTIONAL_KEYS = ["result", "content_type", "files", "error", "retry_after_ms", "hold_limits_ms"];

type Advice = Partial<Api.ReportAdvice>;

/** The node's answer to one report. It has a `status` and `advice` if the report was refused. */
export type Answer = Partial<Omit<Api.TaskResultItem, "advice">> & { advice?: Advice };

/** The answer with advice, if it is a refusal. The report is read only if the node gave none. */
export function withAdvice(answer: Answer, report: { readonly text: string }): Answer {
  if (!answer.status || ACTIONS.includes(answer.advice?.action)) return answer;
  return { ...answer, advice: fallbackAdvice(JSON.parse(report.text), answer.status) };
}

/** The JSON of a `failed` report without one of its keys. */
export function withoutKey(text: string, key = ""): string {
  const report = parse(text) as Api.TaskReport;
  return stringify({ ...report, failed: { ...report.failed, [key]: undefined } }, "report");
}

/** The node's own table, for a request that was refused as a whole, and for advice that this release cannot follow. */
function fallbackAdvice(report: Api.TaskReport, { code, field = "", message }: Partial<Api.Status>): Advice {
  const isBusy = code === "resource_exhausted" && field !== "journal";
  if (isBusy || code === "unavailable" || code === "not_leader" || code === "deadline_exceeded") {
    return { action: "send_again" };
  }
  if (code === "failed_precondition" || code === "not_found") return { action: "stop_attempt" };
  if (report.started || report.progress || report.log) return { action: "drop" };
  const rejected = `the node rejected the result: ${message}`;
  const { failed, record } = report;
  if (code === "invalid_argument") {
    const step = record?.step;
    if (step && (step.outcome !== "failed" || step.is_retryable)) return { action: "fail_step", message: rejected };
    const omit = field ? (/^failed\.(\w+)/.exec(field)?.[1] ?? "") : "result";
    if (failed && omit in failed && OPTIONAL_KEYS.includes(omit)) return { action: "send_without", omit };
  }
  const isRetryable = field.startsWith("completed.files") || (failed?.is_retryable ?? false);
  return { action: "fail_attempt", message: rejected, is_retryable: isRetryable };
}

/** The number of a held end, from its answer. 0 unless the node has stored the value that the function has. */
export function confirmedNumber({ journal }: Answer): number {
  const entry = journal?.entry;
  return entry?.outcome === "completed" && !entry.is_resolved ? entry.number : 0;
}
