// All that differs between two attempts of workflows. The machine reads no option, and no field of an assignment.

/** Where an attempt runs: on a worker, which may replay always, in a direct call, or in a dry run. */
export type Mode = "worker" | "replay_always" | "local" | "dry";

/** How one attempt behaves. docs/internals/workflow-policies.md explains it. */
export interface Policy extends RunFacts {
  readonly mode: Mode;
  /** Changed arguments only give a warning, timers outside steps are allowed, and an end may leave entries unasked. */
  readonly acceptsChangedArguments: boolean;
  /** The function's end also cancels and awaits the children, which would outlast its limits or key. */
  readonly ownsChildren: boolean;
  /** A function that only waits may keep its slot for a moment. */
  readonly lingers: boolean;
}

/** What a run has kept from the program that began it. All are true for a new run. See durable/old_runs.ts. */
export interface RunFacts {
  /** Entries have digests and positions, and the outputs of schemas are recorded. Otherwise calls match by count. */
  readonly hasDigests: boolean;
  /** The run began in an app. Otherwise its code may have gone on where calls now throw. */
  readonly isGuarded: boolean;
  /** The task's cancel is final. Otherwise it arrives once, and later calls run. */
  readonly hasFinalCancel: boolean;
}

/** Whether a worker runs the attempt. In a direct call and a dry run, no node gets its reports. */
export function hasNode(mode: Mode): boolean {
  return mode === "worker" || mode === "replay_always";
}
