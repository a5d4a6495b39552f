// A dozen healthy task types, and four that a deployment breaks.
import type { GetTypeStatsResponse } from "../src/api/schema_types";
import type { Status } from "../src/api/types";
import { type Node, until } from "./node";

export const healthy = [
  "archive_order",
  "bill_customer",
  "clean_sessions",
  "count_stock",
  "export_orders",
  "fetch_rates",
  "geocode",
  "import_feed",
  "index_product",
  "log_visit",
  "mail_receipt",
  "notify_team",
];
/** By name, these come after all healthy types. */
export const broken = { failing: "pay_supplier", slower: "render_invoice", flaky: "sync_crm", retrying: "web_push" };
export const errors = {
  [broken.failing]: "KeyError: 'iban'",
  [broken.flaky]: "ConnectionError: pool <crm> is exhausted",
  [broken.retrying]: "PermissionError: the key has expired",
};
export const tasksPerType = 6;

const slowdown = 25;
const usualRunMs = 20;
const hourMs = 3_600_000;

interface Attempt {
  task_id: string;
  attempt: number;
}

const statsOf = async (node: Node, type: string) =>
  (await node.api<GetTypeStatsResponse>("GET", `/type-stats?type=${type}`)).types.at(0);

/** Plays a worker of one version. */
class VersionedWorker {
  private constructor(
    private readonly node: Node,
    private readonly path: string,
  ) {}

  static async start(node: Node, version: string): Promise<VersionedWorker> {
    const spec = {
      name: `shop-${version}`,
      version,
      slots: 100,
      task_types: [...healthy, ...Object.values(broken)],
      journal_level: 23,
      grace_ms: 600_000,
    };
    const { session_id } = await node.api<{ session_id: string }>("POST", "/sessions", spec);
    return new VersionedWorker(node, `/sessions/${session_id}`);
  }

  /** Submits tasks of each type, and ends their attempts with `outcomes`, in turn, after at least `runMs`. */
  async run(types: string[], outcomes: object[] = [{ completed: {} }], runMs = 0): Promise<void> {
    const tasks = types.flatMap((type) =>
      Array.from({ length: tasksPerType }, (_, at) => ({
        type,
        payload: { order: 4_711 + at },
        retry: { max_attempts: 3 },
      })),
    );
    await Promise.all(tasks.map((task) => this.node.api("POST", "/tasks", task)));
    for (const outcome of outcomes) {
      const running: Attempt[] = [];
      while (running.length < tasks.length) {
        const claimed = await this.node.api<{ tasks: Attempt[] }>("POST", `${this.path}/claim?wait=20s`, { running });
        running.push(...claimed.tasks.map(({ task_id, attempt }) => ({ task_id, attempt })));
      }
      if (runMs === 0) {
        // In one request, so that a busy machine cannot make a healthy type slower.
        await this.report(running, { started: {} }, outcome);
        continue;
      }
      await this.report(running, { started: {} });
      const end = (await this.nodeTime()) + runMs;
      await until("the end of the work", async () => (await this.nodeTime()) >= end, runMs + 30_000);
      await this.report(running, outcome);
    }
  }

  stop = () => this.node.api("DELETE", this.path);

  private nodeTime = async () => Date.parse((await this.node.api<Status>("GET", "/status")).now_at);

  private report = (running: Attempt[], ...reports: object[]) =>
    this.node.api("POST", `${this.path}/reports`, {
      reports: running.flatMap((attempt) => reports.map((one) => ({ ...attempt, ...one }))),
    });
}

/** Runs all types well on version v1, and then with four regressions on v2. */
export async function deploy(node: Node): Promise<void> {
  const old = await VersionedWorker.start(node, "v1");
  await old.run([...healthy, broken.failing, broken.flaky, broken.retrying]);
  await old.run([broken.slower], undefined, usualRunMs);
  await old.stop();
  const measuredMs = await until(
    "the usual run time",
    async () => (await statsOf(node, broken.slower))?.current.run_p50_ms,
  );

  const failure = (type: string, retry_after_ms?: number) => ({
    failed: { message: errors[type], is_retryable: retry_after_ms !== undefined, retry_after_ms },
  });
  const next = await VersionedWorker.start(node, "v2");
  await next.run(healthy);
  await next.run([broken.failing], [failure(broken.failing)]);
  await next.run([broken.flaky], [failure(broken.flaky, 1), failure(broken.flaky, 1), { completed: {} }]);
  await next.run([broken.retrying], [failure(broken.retrying, hourMs)]);
  await next.run([broken.slower], undefined, slowdown * measuredMs);
}
