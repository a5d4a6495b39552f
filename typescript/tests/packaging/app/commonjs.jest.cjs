const { readFileSync } = require("node:fs");
const { setClient } = require("hive-orchestration");
const { Server } = require("hive-orchestration/testing");
const { answer, app, double } = require("./tasks.cjs");

afterEach(() => jest.useRealTimers());

test("direct calls work with fake timers", async () => {
  jest.useFakeTimers();
  expect(await double.invoke(2)).toBe(4);
  jest.useFakeTimers({ doNotFake: ["setImmediate", "queueMicrotask"] });
  expect(await answer.invoke(20)).toBe(42);
});

test("a worker handles bytes and errors from outside Jest's sandbox", async () => {
  const read = app.task("read", { maxAttempts: 1 }, (path) => readFileSync(path));
  const server = await Server.start();
  try {
    setClient(server.client);
    await app.start();
    expect(await answer.run(20)).toBe(42);
    expect(await read.run(__filename)).toEqual(readFileSync(__filename));
    await expect(read.run("missing")).rejects.toMatchObject({ errorType: "Error" });
  } finally {
    await app.stop();
    await server.close();
  }
});
