// The conformance driver of the TypeScript worker. Usage: typescript_driver.mjs describe|run [SETTINGS]
import { readFileSync, writeFileSync } from "node:fs";
import { getClient, TaskError, task, Worker } from "../../../typescript/dist/index.js";
import { basicActions, perform } from "./basic_actions.mjs";

const TASK_TYPE = "typescript";
// Not nohup: Node.js resets ignored signals when it starts.
const FEATURES = `certificates client cluster default_name drain file_values files http journal logs progress resources
retry_hints tokens`.split(/\s/);

const scenario = task(TASK_TYPE, ({ folder, actions }, ctx) => {
  const handlers = {
    ...basicActions(folder, () => ctx.abortSignal),
    fail({ message, is_retryable = false, retry_after_ms, hold_limits_ms }) {
      throw new TaskError(message, {
        isRetryable: is_retryable,
        retryAfter: retry_after_ms,
        holdLimits: hold_limits_ms,
      });
    },
    log: (line) => ctx.log(line),
    progress: ({ ppm, message }) => ctx.progress(ppm / 1e6, message),
    items: (pool) => ctx.resources[pool].items,
    read: (path) => readFileSync(`${ctx.folder}/${path}`, "utf8"),
    write: ({ path, text, times = 1 }) => writeFileSync(`${ctx.folder}/${path}`, text.repeat(times)),
    upload: (text) => ctx.files.put(Buffer.from(text)),
    publish: (name) => getClient().publish(name, { subject: ctx.taskId }),
    step: (step) => ctx.step(step.name, () => perform(handlers, step.actions)),
    signal: (name) => ctx.signal(name),
    sleep: ({ name, ms }) => ctx.sleep(name, ms),
    call: (child) => ctx.call(TASK_TYPE, { folder, actions: child }),
    restart: (_, rest) => ctx.restart({ folder, actions: rest }),
  };
  return perform(handlers, actions);
});

const [command, settings = "{}"] = process.argv.slice(2);
const { slots, resources } = JSON.parse(settings);
if (command === "describe") console.log(JSON.stringify({ task_type: TASK_TYPE, features: FEATURES }));
else await new Worker({ tasks: [scenario], slots, resources }).run();
