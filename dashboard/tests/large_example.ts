// A node with very many tasks, for measuring the pages.
import { until, type Node } from "./node";

/** Steps without a type need no worker, and complete by themselves. */
const chains = (count: number, width: number) =>
  Array.from({ length: count }, (_, at) => ({ name: `part-${at}`, needs: at < width ? [] : [`part-${at - width}`] }));

/** Stores a definition and starts its runs from a schedule of the same name. */
export async function fillGrid(node: Node, name: string, runs: number, steps: number) {
  await node.api("POST", "/definitions", { name, document: { steps: chains(steps, 20) } });
  await node.api("POST", "/schedules", { spec: { name, cron: ["0 0 1 1 *"], overlap: "allow", definition: { name } } });
  for (let run = 0; run < runs; ++run) await node.api("POST", `/schedules/${name}/trigger`, {});
}

/** Half of the tasks are completed steps, and half are queued. Returns a plan of 10,000 steps. */
export async function fillLarge(node: Node, tasks: number): Promise<string> {
  await fillGrid(node, "grid", 100, 200);
  let plan = "";
  for (let made = 0; made < tasks; made += 20_000) {
    plan = (
      await node.api<{ plan_id: string }>("POST", "/plans", {
        document: { name: `import ${made}`, steps: chains(10_000, 100) },
      })
    ).plan_id;
    const batch = (first: number) =>
      Array.from({ length: 1_000 }, (_, at) => ({
        type: "idle",
        title: `order ${first + at}`,
        labels: { team: "shop" },
      }));
    await Promise.all(Array.from({ length: 10 }, (_, at) => node.api("POST", "/tasks", batch(made + at * 1_000))));
  }
  await until(
    "the plans",
    async () => (await node.api<{ plans: object[] }>("GET", "/plans?state=running&limit=1")).plans.length === 0,
    300_000,
  );
  return plan;
}
