// Whose code runs after an `await`, as the worker's async hook tells it.
import { AsyncResource } from "node:async_hooks";
import { stat } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { Owners } from "../src/worker/owners.js";

/** Runs `code` for an owner, and returns the verdict on the place where it calls `look`. */
function verdictOn(code: (look: () => void) => Promise<unknown>): Promise<string> {
  let verdict = "nobody";
  const owners = new Owners((owner, isPresumed) => {
    verdict = owner ? (isPresumed ? "presumed" : "own") : "nobody";
  });
  onTestFinished(() => owners.turnOff());
  owners.turnOn();
  return new Promise((resolve) => {
    void (async () => {
      owners.enter({ owner: {} });
      await code(() => resolve(verdict));
    })();
    owners.leave();
  });
}

async function lookLater(look: () => void): Promise<void> {
  await null;
  await sleep(1);
  look();
}

const CASES: [string, string, (look: () => void) => Promise<unknown>][] = [
  ["an awaited function", "own", async (look) => await lookLater(look)],
  ["a returned function", "own", async (look) => lookLater(look)],
  ["a branch of Promise.all", "own", (look) => Promise.all([sleep(1), lookLater(look)])],
  ["a continuation of I/O", "own", (look) => stat(".").then(look)],
  ["a bound function", "own", async (look) => setTimeout(AsyncResource.bind(look))],
  ["a function that nobody awaits", "presumed", async (look) => void lookLater(look)],
  ["a callback", "presumed", async (look) => setTimeout(look)],
  ["a function that a callback has started", "presumed", async (look) => setTimeout(() => lookLater(look).catch())],
];

test.each(CASES)("the code of %s is %s", async (_, verdict, code) => {
  expect(await verdictOn(code)).toBe(verdict);
});
