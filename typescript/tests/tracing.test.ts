// A new task joins the trace of OpenTelemetry's active span.
import { context, createTraceState, INVALID_SPAN_CONTEXT, type SpanContext, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { type Handle, outbox } from "hive-orchestration";
import { afterAll, expect, test } from "vitest";
import { newApp, sharedNode } from "./scene.js";

const { client } = await sharedNode();
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
afterAll(() => context.disable());

const spanOf = (digit: string) => ({ traceId: digit.repeat(32), spanId: "b".repeat(16), traceFlags: 1 });
const parentOf = (digit: string) => `00-${digit.repeat(32)}-${"b".repeat(16)}-01`;
const specOf = async (handle: Pick<Handle, "get">) => (await handle.get()).spec;

function inSpan<Value>(span: SpanContext, run: () => Value): Value {
  return context.with(trace.setSpanContext(context.active(), span), run);
}

test("submits that share a request each join their own trace", async () => {
  const mail = newApp().task("mail");
  const handles = await Promise.all([
    inSpan(spanOf("1"), () => mail.submit()),
    inSpan({ ...spanOf("2"), traceFlags: 0 }, () => mail.submit()),
    inSpan(spanOf("3"), () => mail.submit(undefined, { traceParent: parentOf("4") })),
    inSpan(INVALID_SPAN_CONTEXT, () => mail.submit()),
    mail.submit(),
  ]);
  const parents = (await Promise.all(handles.map(specOf))).map((spec) => spec.trace_parent || undefined);
  expect(parents).toEqual([parentOf("1"), parentOf("2").replace(/1$/, "0"), parentOf("4"), undefined, undefined]);
});

test("the trace state goes along, unless the node would refuse it", async () => {
  const stateOf = async (text: string) => {
    const traceState = Object.assign(createTraceState(), { serialize: () => text });
    const spec = await specOf(await inSpan({ ...spanOf("1"), traceState }, () => client.submit("mail")));
    return [spec.trace_parent, spec.trace_state || undefined];
  };
  expect(await stateOf("shop=1,bank=2")).toEqual([parentOf("1"), "shop=1,bank=2"]);
  expect(await stateOf(`shop=${"1".repeat(512)}`)).toEqual([parentOf("1"), undefined]);
});

test("a submit can be repeated from another trace", async () => {
  const submit = (digit: string) => inSpan(spanOf(digit), () => client.submit("mail", 1, { idempotencyKey: "once" }));
  expect((await submit("1")).id).toBe((await submit("2")).id);
});

test("an array, a keyed start and an outbox row join the trace", async () => {
  const cart = newApp().workflow<number>("cart");
  const keyed = cart.keyed("cart:ada", 1); // the span of the message counts
  const queries: unknown[] = [];
  const connection = { query: async (...args: unknown[]) => ({ rows: [], rowCount: queries.push(args) }) };
  await inSpan(spanOf("1"), async () => {
    for (const handle of [await cart.submitArray([1]), await keyed.signal("add")]) {
      expect((await specOf(handle)).trace_parent).toBe(parentOf("1"));
    }
    await outbox.submit(connection, cart, 1);
  });
  expect(JSON.stringify(queries)).toContain(parentOf("1"));
});

test("the steps of a plan join the trace", async () => {
  const app = newApp();
  const read = app.task("read", (_, ctx) => ctx.traceParent?.split("-")[1]);
  await app.start();
  const plan = app.plan("traced", { result: "steps.read.json" });
  plan.call(read, undefined, { name: "read" });
  expect(await (await inSpan(spanOf("1"), () => plan.submit())).result()).toBe("1".repeat(32));
});
