// The messages that a function sends to other runs. The node delivers each in the command that records it.
import type { Duration } from "../../base/duration.js";
import { invalid } from "../../base/errors.js";
import { encodeJson, type Schema } from "../../base/values.js";
import type { KeyedAddress } from "../../client/address.js";
import type { Handle } from "../../client/handle.js";
import type { KeyedHandle } from "../../client/keyed.js";
import { addressOf, Reader } from "../../client/reader.js";
import { fingerprintOf } from "../digests.js";
import type { Replayer } from "../drivers/replayer.js";
import { checkName, cutName } from "../entries.js";
import { Pending } from "../event_loop/pending.js";
import type { Call, CallSpec, RecordBody } from "../machine/calls.js";
import { stepOutcome } from "../results/values.js";
import { waitMs } from "../rules.js";
import { checkInput } from "./inputs.js";

/** Where a message goes: a task's id or handle, or a keyed handle, which starts its run or entity if there is none. */
export type MessageTarget = string | Handle | KeyedHandle;

export type Delivery = NonNullable<RecordBody["deliver"]>;

interface Message {
  target: MessageTarget;
  name: string;
  value: unknown;
}

function receiverOf(target: MessageTarget): Omit<Delivery, "start"> & Pick<KeyedAddress, "start"> {
  if (typeof target === "string") return { task_id: target };
  if (!(target instanceof Reader)) {
    throw invalid("target", "must be a task's id or handle, or a keyed handle", "for a child, pass await child.id()");
  }
  const { taskId, uniqueKey, start, input } = addressOf(target);
  if (input) checkInput(input.schema, input.value);
  return { task_id: taskId, unique_key: uniqueKey, start };
}

function deliver(replayer: Replayer, verb: "send" | "ask", { target, name, value }: Message, times: Delivery): Call {
  const { assignment } = replayer.link;
  checkName(name);
  const receiver = receiverOf(target);
  const isToItself = receiver.task_id === assignment.task_id; // a rerun has another id, and a saved journal none
  if (receiver.task_id === "" && !isToItself) throw invalid("target", "must not be empty");
  const stored = encodeJson(value, "value");
  const spec: CallSpec = {
    kind: verb === "ask" ? "ask" : "step",
    name: verb === "ask" ? name : cutName(`send:${name}`),
    fingerprint: fingerprintOf([isToItself || receiver.task_id, receiver.unique_key, stored]),
    isQuiet: verb === "ask",
  };
  const start = replayer.machine.isRecorded(spec) ? undefined : receiver.start?.();
  return replayer.call({ ...spec, body: { deliver: { ...receiver, start, name, value: stored, ...times } } });
}

export function sendMessage(replayer: Replayer, message: Message, { delay }: { delay?: Duration }): Promise<void> {
  const call = deliver(replayer, "send", message, { delay_ms: waitMs(delay, "delay") });
  return Pending.of(replayer, call, (entry) => void stepOutcome(entry));
}

export function askFor<Reply>(
  replayer: Replayer,
  message: Message,
  { timeout, schema }: { timeout?: Duration; schema?: Schema },
): Promise<Reply> {
  const timeout_ms = waitMs(timeout, "timeout", 1);
  return Pending.of(replayer, deliver(replayer, "ask", message, { timeout_ms, is_persistent: true }), (entry) => {
    const reply = stepOutcome(entry);
    return schema ? replayer.seen.parse(schema, reply, { id: entry.number, field: "reply" }) : reply;
  });
}
