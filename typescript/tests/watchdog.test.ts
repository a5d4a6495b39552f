// The session thread's judgement, in virtual time, and the memory that it judges by.
import { expect, test } from "vitest";
import { nameOf } from "../src/reports/reporter.js";
import { HeldList } from "../src/worker/held_list.js";
import { ENDED, NO_TIMEOUT, Shared, WAITING } from "../src/worker/shared_memory.js";
import { LOOK_MS, Watchdog } from "../src/worker/watchdog.js";

const ONE = { task_id: "one", attempt: 1 };
const TWO = { task_id: "two", attempt: 1 };

/** A watchdog over two attempts with these marks. */
function watch(one: number, two: number) {
  const loop = { turn: 0, isBlocked: false };
  const watchdog = new Watchdog();
  const marks = new Map([
    [nameOf(ONE), one],
    [nameOf(TWO), two],
  ]);
  watchdog.judge(marks);
  /** Returns the ids of the tasks that have become hung. Without `ended`, no node answers. */
  const pass = (ms: number, ended?: (typeof ONE)[]) => {
    const found = [];
    for (let left = ms; left > 0; left -= LOOK_MS) {
      if (ended) watchdog.noteEnded(ended);
      watchdog.look(loop.isBlocked ? loop.turn : ++loop.turn);
      found.push(...watchdog.judge(marks).map((name) => JSON.parse(`{${name}}`).task_id));
    }
    return found;
  };
  return { watchdog, loop, pass };
}

test("an attempt is hung once the node has ended it, and it has had two seconds to stop", () => {
  const { pass } = watch(1000, NO_TIMEOUT);
  expect(pass(60_000, [])).toEqual([]); // the node's grace period may be long
  expect(pass(100, [ONE, TWO])).toEqual(["one"]);
  expect(pass(1900, [ONE, TWO])).toEqual([]);
  expect(pass(100, [ONE, TWO])).toEqual(["two"]);
  expect(pass(60_000, [ONE, TWO])).toEqual([]);
});

test("without word from a node, an attempt is hung ten seconds after its run timeout", () => {
  const { pass } = watch(1000, NO_TIMEOUT);
  expect([pass(10_900), pass(100), pass(600_000)]).toEqual([[], ["one"], []]);
});

test("an attempt that another's block has held up first gets the time to notice its stop", () => {
  const { loop, pass } = watch(1000, NO_TIMEOUT);
  loop.isBlocked = true;
  expect(pass(60_000, [ONE])).toEqual([]);
  loop.isBlocked = false;
  expect([pass(1900, [ONE]), pass(100, [ONE])]).toEqual([[], ["one"]]);
});

test("an attempt that waits or has ended is never hung", () => {
  expect(watch(WAITING, ENDED).pass(60_000, [ONE, TWO])).toEqual([]);
});

test("a blocker is judged by its own time, and an unknown one only if all attempts are overdue", () => {
  const { watchdog, loop, pass } = watch(1000, NO_TIMEOUT);
  loop.isBlocked = true;
  pass(60_000, [ONE]);
  const verdicts = () => [ONE, TWO, undefined].map((blocker) => watchdog.isBlockerHung(blocker));
  expect(verdicts()).toEqual([true, false, false]);
  expect([1, 0].map((graceLeftMs) => watchdog.isBlockerHung({ ...TWO, step: "a", graceLeftMs }))).toEqual([
    false,
    true,
  ]);
  pass(2000, [ONE, TWO]);
  expect(verdicts()).toEqual([true, true, true]);
  watchdog.noteTurn(1);
  expect(verdicts()).toEqual([false, false, false]);
});

test("a presumed blocker is hung only if all attempts are overdue, or after five minutes", () => {
  const presumed = { ...ONE, isPresumed: true };
  const verdictAfter = (ms: number, ended: (typeof ONE)[]) => {
    const { watchdog, loop, pass } = watch(1000, NO_TIMEOUT);
    loop.isBlocked = true;
    pass(ms, ended);
    return watchdog.isBlockerHung(presumed);
  };
  expect([verdictAfter(299_900, [ONE]), verdictAfter(300_000, [ONE])]).toEqual([false, true]);
  expect([verdictAfter(3000, [ONE, TWO]), verdictAfter(600_000, [TWO])]).toEqual([true, false]);
});

test("an attempt either starts, or is seen as waiting by the thread that has seized it", () => {
  const attempts = [ONE, TWO].map((one) => ({ name: nameOf(one), phase: "waiting", timeLeftMs: 700 }));
  const [first, second] = attempts as [(typeof attempts)[0], (typeof attempts)[0]];
  const list = new HeldList(new Map(attempts.map((one) => [one.name, one])), new Shared());
  const thread = new Shared(list.shared.memory);
  list.noteAdded(attempts);
  expect(list.claim(first)).toBe(true);
  thread.seize();
  expect(list.claim(second)).toBe(false);
  list.takeIfDue();
  expect(thread.readHeld().marks).toEqual([700, WAITING]);
  thread.endSeizure();
  expect(list.claim(second)).toBe(true);
  list.noteEnded(first);
  expect(thread.readHeld().marks).toEqual([ENDED, 700]);
});

test("the copy of an end lasts until the node has answered it, and is whole or absent", () => {
  const worker = new Shared();
  const copies = () => new Shared(worker.memory).readEnds().sort();
  worker.addEnd("é", ["log"]);
  worker.addEnd("é".repeat(1 << 20), ["log of the large one"]);
  worker.noteSending();
  worker.addEnd("next");
  worker.noteSending(); // the same request again
  expect(copies()).toEqual(["log", "next", "é"]);
  worker.noteSent();
  expect(copies()).toEqual(["next"]);
});
