// The public side of calling a task function directly. worker/direct_call.ts runs the call.
import { optionsOf } from "../base/arguments.js";
import type { TaskRef } from "../base/target.js";
import type { StreamItem } from "../client/stream.js";
import type { Approval } from "../durable/results/values.js";

/** A message from `ctx.send` or `ctx.ask` in a direct call. */
export interface DirectMessage {
  /** The receiver's id or key. */
  target: string;
  /** The name by which the receiver would take the signal or request. */
  name: string;
  /** The data that the workflow has sent with the message. */
  value: unknown;
  /** True for `ctx.ask`. */
  isRequest: boolean;
  /** The `delay` of `ctx.send` in milliseconds; 0 without one. */
  delayMs: number;
}

/** What a direct call gets in place of a node. Children share only `approvals`, `tasks`, `onMessage` and `onLog`. */
export interface DirectOptions {
  /** The values of the signals that have already arrived, by name. */
  signals?: Record<string, readonly unknown[]>;
  /** The requests that have arrived after those signals, in order, each as `[name, value]`. */
  requests?: readonly (readonly [name: string, value?: unknown])[];
  /** The answers to approvals, by name and in order. */
  approvals?: Record<string, readonly (boolean | Partial<Omit<Approval, "timedOut">>)[]>;
  /** Task functions that run in place of the children, and of the keyed receivers, of the same type. */
  tasks?: readonly TaskRef[];
  /** `ctx.attempt`. Default: 1. */
  attempt?: number;
  /** `ctx.isLastAttempt`. Default: whether `attempt` has reached the task's `maxAttempts`. */
  isLastAttempt?: boolean;
  /** What the handler reads as `ctx.inputs`: the results of the steps that it would need in a plan, by name. */
  inputs?: Record<string, unknown>;
  /** What the handler reads as `ctx.item`, as if it ran for that item of an array. */
  item?: unknown;
  /** `ctx.itemIndex`. Default: 0. */
  itemIndex?: number;
  /** Gets the calls of `ctx.progress`. */
  onProgress?: (fraction: number, message: string) => void;
  /** Gets the answer to each request: its `value`, or the message of a `rejection`. */
  onReply?: (reply: {
    /** The request that is answered, as it is named in `requests`. */
    name: string;
    /** The reply, unless the request was rejected. */
    value?: unknown;
    /** The message of a rejection; undefined after a reply. */
    rejection?: string;
  }) => void;
  /** Gets the messages to runs outside this call at once. Return the reply, or throw a TaskError to reject. */
  onMessage?: (message: DirectMessage) => unknown;
  /** Gets the published values that a node would get. */
  onPublish?: (name: string, value: unknown) => void;
  /** Gets the items of the stream, with its discards. */
  onStream?: (item: StreamItem) => void;
  /** Gets the task's log, which is dropped by default. */
  onLog?: (text: string, stream: "stdout" | "stderr") => void;
}

export const DIRECT_OPTIONS = optionsOf<DirectOptions>()(
  [
    "signals", "requests", "approvals", "tasks", "attempt", "isLastAttempt", "inputs", "item", "itemIndex",
    "onProgress", "onReply", "onMessage", "onPublish", "onStream", "onLog",
  ],
  { hasOtherForms: true },
);

type DirectCaller = (task: TaskRef, input: unknown, options?: DirectOptions) => Promise<unknown>;

/** Runs a direct call. It belongs to a higher layer, so index.ts supplies it. */
export let directCaller: DirectCaller;

export function setDirectCaller(caller: DirectCaller): void {
  directCaller = caller;
}
