// Apps, functions and plans for tests. Programs without vitest use this too.
import { Hive, type HiveOptions } from "hive-orchestration";

/** An app whose long grace and submit timeout keep a busy machine from failing a test. */
export function appNamed(name: string, options: Partial<HiveOptions> = {}): Hive {
  return new Hive(name, { slots: 4, grace: "1m", submitTimeout: "1m", ...options });
}

function declaring(kind: "task" | "workflow"): unknown {
  return (type: string, ...rest: unknown[]) => {
    const [config, ...handler] = typeof rest[0] === "function" ? [{}, ...rest] : rest;
    const app = appNamed("tests");
    return Reflect.apply(app[kind], app, [type, { ...(config as object), prefix: false }, ...handler]);
  };
}

/** Declares a task in an app of its own, so that its type is its name, and any worker can run it. */
export const task = declaring("task") as Hive["task"];

/** The same for a workflow. */
export const workflow = declaring("workflow") as Hive["workflow"];

export const newPlan: Hive["plan"] = (...args) => appNamed("tests").plan(...args);
