// The fields that an app sends with its tasks and plans hold on a new leader.
import { once } from "node:events";
import { expect } from "vitest";
import { longTest } from "./run_length.js";
import { launch, newApp, ownCluster, pathOf } from "./scene.js";

longTest("hashed keys, their lookup, a hook's labels and the retention outlast a failover", async () => {
  const { leader, url } = await ownCluster();
  const startWorker = (mode: string) => launch(url.join(), process.execPath, [pathOf("programs/library.js"), mode]);
  const app = newApp({ url, token: "", logger: { warn() {} } }, "library");
  let user = "Ada";
  app.onSubmit(({ labels }) => Object.assign(labels, { user }));
  const scan = app.task<string, number>("scan", { retention: { completed: "1h", failed: "30d" } });
  const path = "/photos".repeat(50);
  const unique = { key: path, lasting: "always" } as const;
  const submit = () => scan.submit(path, { unique, idempotencyKey: path, retention: { completed: "1s" } });
  const first = await submit();
  const hanging = startWorker("hang");
  await expect.poll(() => hanging.lines).toContain("Ada");
  hanging.child.kill("SIGKILL");
  user = "Bob";
  const failing = await scan.submit("", { retention: { completed: "1s" } });

  await leader.kill();
  user = "Cy";
  const holders = [await submit(), await scan.submit(path, { unique }), await scan.find(path)];
  expect(holders.map((handle) => handle?.id)).toEqual(Array(3).fill(first.id));
  expect(await scan.find(`${path}/other`)).toBeUndefined();

  const result = first.result();
  const { lines } = startWorker("work");
  expect(await result).toBe(path.length);
  await expect(failing.result()).rejects.toThrow("no path");
  await expect.poll(() => new Set(lines)).toEqual(new Set(["Ada", "Bob"]));
  await expect.poll(() => scan.find(path)).toBeUndefined();
  expect(await first.result()).toBe(path.length);
  expect((await failing.get()).spec.retention).toMatchObject({ completed_ms: 1000, failed_ms: 30 * 86_400_000 });
  expect((await submit()).id).not.toBe(first.id);
});

longTest("a cached pipeline finishes on a new leader, and its results from both leaders are reused", async () => {
  const { leader, url } = await ownCluster();
  const start = (...args: string[]) => launch(url.join(), process.execPath, [pathOf("programs/scaling.js"), ...args]);
  const resultOf = async ({ child, lines }: ReturnType<typeof start>) => {
    expect(await once(child, "close")).toEqual([0, null]);
    return lines;
  };
  const worker = start("10");
  const first = resultOf(start("10", "1", "2", "3"));
  await expect.poll(() => worker.lines).toEqual(["scale 1", "scale 2"]);

  await leader.kill();
  worker.child.stdin.write("continue\n");
  expect(await first).toEqual(["60"]);
  expect(await resultOf(start("10", "1", "2", "3"))).toEqual(["60"]);
  expect(await resultOf(start("10", "4", "3", "2", "1"))).toEqual(["100"]);
  await expect.poll(() => worker.lines).toEqual(["scale 1", "scale 2", "scale 3", "sum", "scale 4", "sum"]);

  worker.child.kill("SIGTERM");
  await once(worker.child, "close");
  start("7");
  expect(await resultOf(start("7", "1", "3"))).toEqual(["28"]);
});
