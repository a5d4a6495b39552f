// Puts a new task into the trace of its caller.
//
// The package does not import OpenTelemetry. All copies of its API 1.x in a process meet under these global symbols.
import type * as Api from "../generated/api.js";
import { SPEC_CONDITIONS } from "../generated/spec_conditions.js";

const API = Symbol.for("opentelemetry.js.api.1");
const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");

interface Span {
  spanContext(): { traceId: string; spanId: string; traceFlags: number; traceState?: { serialize(): string } };
}

/** They match what the node refuses. Invalid parts of a trace context are left out, as the W3C's standard asks. */
const [INVALID_PARENT, INVALID_STATE] = ["trace_parent", "trace_state"].map(
  (field) => new RegExp(SPEC_CONDITIONS.find(({ path }) => path === field)?.pattern as string),
) as [RegExp, RegExp];

/** The spec with OpenTelemetry's active span as its parent, unless it names a parent, or no span is active. */
export function traced<Spec extends Api.TaskSpec | undefined>(spec: Spec): Spec | Api.TaskSpec {
  const span: Span | undefined = Reflect.get(globalThis, API)?.context?.active().getValue(SPAN);
  if (!span || spec?.trace_parent !== undefined) return spec;
  const { traceId, spanId, traceFlags, traceState } = span.spanContext();
  const parent = `00-${traceId}-${spanId}-${(traceFlags & 0xff).toString(16).padStart(2, "0")}`.toLowerCase();
  if (INVALID_PARENT.test(parent)) return spec;
  const state = traceState?.serialize() ?? "";
  return { ...spec, trace_parent: parent, trace_state: INVALID_STATE.test(state) ? undefined : state };
}
