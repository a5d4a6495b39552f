// What a system looks like that people use: the pages are shown with it.
import { until, type System } from "./node";

export interface Example {
  waiting: string; // a task that waits for a limit
  failed: string; // a task that failed after a second try
  report: string; // a plan that waits for an approval
  broken: string; // a plan that failed
}

const shell = (title: string, script: string, more: object = {}) => ({ title, type: "process", payload: { script }, retry: { max_attempts: 1 }, ...more });
const step = (name: string, needs: string[], script: string) => ({ name, needs, task: { type: "process", payload: { script }, retry: { max_attempts: 1 } } });

export async function fill(system: System): Promise<Example> {
  const { node } = system;
  system.startWorker("anna", 4);
  system.startWorker("bert", 2);
  const create = (task: object) => node.api<{ task_id: string }>("POST", "/tasks", task).then((one) => one.task_id);
  await node.api("POST", "/limits", { name: "database", max_running: 1 });
  await node.api("POST", "/queues", { name: "night", max_running: 2 });
  await node.api("POST", "/queues/night/pause", { message: "until the backup is done" });
  await node.api("POST", "/webhooks", { name: "chat", url: await system.startReceiver(), filter: { names: ["plan.failed"] } });
  await node.api("POST", "/schedules", { spec: { name: "cleanup", cron: ["30 2 * * *"], time_zone: "Europe/Berlin", task: shell("remove old files", "true") } });
  await node.api("POST", "/schedules", { spec: { name: "heartbeat", every_ms: 1_000, task: shell("say hello", "echo hello") } });
  for (let at = 1; at <= 7; ++at) await create(shell(`import file ${at}`, `echo "row ${at}17 has no column price" >&2; exit 3`));
  for (let at = 1; at <= 3; ++at) await create(shell(`migrate ${at}`, "sleep 600", { limits: [{ name: "database" }] }));
  await create(shell("archive", "true", { queue: "night", labels: { team: "web" } }));
  const waiting = await create(shell("reindex the shop", "true", { limits: [{ name: "database" }], labels: { team: "shop" } }));
  const failed = await create(shell("send invoices", 'printf "\\033[31mconnecting\\033[0m\\n"; echo "mail server refused" >&2; exit 75', { retry: { max_attempts: 2, backoff_initial_ms: 200 } }));
  const report = await node.api<{ plan_id: string }>("POST", "/plans", {
    document: {
      name: "monthly report",
      steps: [
        step("fetch", [], "sleep 0.3"),
        ...["north", "south", "west"].map((region) => step(`sum up ${region}`, ["fetch"], "sleep 0.4")),
        step("join", ["sum up north", "sum up south", "sum up west"], "sleep 0.2"),
        { name: "look at it", needs: ["join"], wait: { is_approval: true } },
        step("publish", ["look at it"], "echo published"),
      ],
    },
  });
  const broken = await node.api<{ plan_id: string }>("POST", "/plans", {
    document: { name: "deploy", steps: [step("build", [], "sleep 0.2"), step("test", ["build"], "echo '3 of 120 tests failed' >&2; [ -e \"$HIVE_TEST_MENDED\" ]"), step("release", ["test"], "true")] },
  });
  const stateOf = async (id: string) => (await node.api<{ status: { state: string } }>("GET", `/tasks/${id}`)).status.state;
  await until("the example", async () => {
    const told = await node.api<{ steps_by_state: Record<string, number>; plan: { steps_by_state: Record<string, number> } }>("GET", `/plans/${report.plan_id}`);
    return told.plan.steps_by_state.completed === 5 && (await stateOf(broken.plan_id)) === "failed" && (await stateOf(failed)) === "failed";
  });
  return { waiting, failed, report: report.plan_id, broken: broken.plan_id };
}
