// The values that travel, or must not travel, between an app's submits and its tasks.
import { AsyncLocalStorage } from "node:async_hooks";
import { expect, onTestFinished, test } from "vitest";
import { newApp, sharedNode } from "./scene.js";

await sharedNode();

function newStorage(): AsyncLocalStorage<string> {
  const storage = new AsyncLocalStorage<string>();
  onTestFinished(() => storage.disable());
  return storage;
}

test("each task and failure hook starts with the AsyncLocalStorage values of the worker's start", async () => {
  const user = newStorage();
  const seen: unknown[] = [];
  const logIn = (name: string) => {
    seen.push(user.getStore());
    user.enterWith(name);
  };
  const app = newApp({ slots: 2, onFailure: () => logIn("hook") });
  const visit = app.task("visit", { maxAttempts: 1 }, (name: string) => {
    logIn(name);
    throw new Error("no entry");
  });
  await Promise.all(["Ada", "Bob", "Cy", "Di"].map((name) => visit.submit(name)));
  await user.run("nobody", () => app.start());
  await expect.poll(() => seen.length).toBe(8);
  expect(seen).toEqual(Array(8).fill("nobody"));
});
