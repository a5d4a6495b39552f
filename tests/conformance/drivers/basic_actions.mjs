// The actions that need no SDK, for the two drivers in JavaScript.
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

export const POLL_MS = 20;

/** `stopSignal` returns the AbortSignal that tells the task to stop. */
export function basicActions(folder, stopSignal) {
  const note = (text) => appendFileSync(`${folder}/notes`, `${text}\n`);
  return {
    note,
    async wait(gate) {
      try {
        while (!existsSync(`${folder}/${gate}`)) await sleep(POLL_MS, null, { signal: stopSignal() });
      } catch (error) {
        note("stopped");
        throw error;
      }
    },
    block(gate) {
      while (!existsSync(`${folder}/${gate}`)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, POLL_MS);
    },
    value: (value) => value,
    repeat: ({ text, times }) => text.repeat(times),
  };
}

/** Returns the values of the actions. A handler also gets the actions that would redo the task from there. */
export async function perform(handlers, actions) {
  const values = [];
  for (const [index, action] of actions.entries()) {
    const [[name, argument]] = Object.entries(action);
    const rest = [...values.map((value) => ({ value })), ...actions.slice(index + 1)];
    const value = await handlers[name](argument, rest);
    if (value !== undefined) values.push(value);
  }
  return values;
}
