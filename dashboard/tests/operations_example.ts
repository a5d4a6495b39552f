// A system with a history of runs, and with one of everything that needs attention.
import { until, type System } from "./node";

const nightly = `name: nightly
description: Loads yesterday's orders into the warehouse.
params:
  account: {type: integer, required: true, min: 1, description: The account to load}
  region: {default: eu, enum: [eu, us]}
  pause: {default: 0.05}
steps:
  - {name: extract, run: "true"}
  - {name: transform, needs: extract, run: "sleep \${{ params.pause }}"}
  - {name: load, needs: transform, retry: {max_attempts: 1}, run: "test \${{ params.region }} = eu || { echo 'no table orders_us' >&2; exit 1; }"}
  - {name: notify, needs: load, run: "true"}
`;

export const bigAccount = "9007199254740993";

/** The runs of "nightly" are returned oldest first. The newest is from its schedule and failed at "load". */
export async function fillOperations(system: System) {
  const { node } = system;
  system.startWorker("anna", 12, ["--label", "rack=7"]);
  await node.api("POST", "/webhooks", {
    name: "pager",
    url: await system.startReceiver(503),
    filter: { names: ["plan.failed"] },
  });
  await node.api("POST", "/definitions", { file: { name: "nightly.yaml", text: nightly } });
  const runs: string[] = [];
  for (const pause of [0.05, 0.05, 0.05, 1.5, 1.5, 1.5]) {
    const response = await fetch(`${node.http}/api/v1/definitions/nightly/runs`, {
      method: "POST",
      body: `{"arguments": {"account": ${bigAccount}, "pause": ${pause}}}`,
    });
    runs.push((await response.json()).plan_id);
  }
  const yearly = { cron: ["30 2 1 1 *"], time_zone: "Europe/Berlin" };
  const script = (text: string) => ({ type: "process", payload: { script: text }, retry: { max_attempts: 1 } });
  const schedules = [
    { name: "nightly-us", definition: { name: "nightly", arguments: { account: 7, region: "us" } } },
    {
      name: "backup",
      plan: {
        name: "backup",
        steps: [
          { name: "dump", task: script("true") },
          { name: "upload", needs: ["dump"], task: script("true") },
        ],
      },
    },
    { name: "cleanup", task: { ...script("sleep 0.05"), title: "remove old files" } },
  ];
  const scheduled: string[] = [];
  for (const spec of schedules) {
    await node.api("POST", "/schedules", { spec: { ...yearly, ...spec } });
    scheduled.push((await node.api<{ task_ids: string[] }>("POST", `/schedules/${spec.name}/trigger`, {})).task_ids[0]);
  }
  runs.push(scheduled[0]);
  const create = async (task: object) => (await node.api<{ task_id: string }>("POST", "/tasks", task)).task_id;
  const unmatched = await create({
    type: "train",
    title: "train the ranker",
    resources: { gpus: "8" },
    labels: { team: "ads & search", env: "prod" },
  });
  const { plan_id: release } = await node.api<{ plan_id: string }>("POST", "/plans", {
    document: { name: "release", steps: [{ name: "sign off", wait: { is_approval: true } }] },
  });
  await Promise.all(
    [...runs, ...scheduled].map((id) =>
      until(
        id,
        async () => (await node.api<{ status: { finished_at?: string } }>("GET", `/tasks/${id}`)).status.finished_at,
      ),
    ),
  );
  return { runs, scheduled, unmatched, release };
}

async function createHeavy({ node }: System, title: string, script: string, resources: object) {
  return (
    await node.api<{ task_id: string }>("POST", "/tasks", {
      title,
      type: "process",
      queue: "heavy",
      required_capabilities: ["heavy"],
      payload: { script },
      resources,
    })
  ).task_id;
}

const stateOf = async ({ node }: System, id: string) =>
  (await node.api<{ status: { state: string } }>("GET", `/tasks/${id}`)).status.state;

/** A worker with half of its cores in use, and a task that needs all of them. Returns that task. */
export async function fillResources(system: System): Promise<string> {
  system.startWorker("gpu-box", 4, [
    "--queue",
    "heavy",
    "--capability",
    "heavy",
    "--resource",
    "cpus=4",
    "--resource",
    "memory=8GiB",
    "--resource",
    "gpus=[0-1]",
  ]);
  const running = await createHeavy(system, "render", "exec sleep 600", { cpus: "2", memory: "2GiB", gpus: "0.5" });
  await until("the first task", async () => (await stateOf(system, running)) === "running");
  return createHeavy(system, "simulate", "true", { cpus: "4" });
}

/** Lets small tasks overtake the large one until the worker is reserved for it, which is once it has waited for 10 s. */
export async function causeReservation(system: System) {
  let small: string | undefined;
  await until("a reservation", async () => {
    if (!small || (await stateOf(system, small)) === "completed")
      small = await createHeavy(system, "thumbnail", "sleep 0.3", { cpus: "1" });
    return (await system.node.api<{ workers: { reserved_task_id?: string }[] }>("GET", "/workers")).workers.some(
      (one) => one.reserved_task_id,
    );
  });
}
