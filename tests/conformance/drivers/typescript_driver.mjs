// The conformance driver of the TypeScript worker. Usage: typescript_driver.mjs describe|run|rehearse [SETTINGS]
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { getClient, Hive, TaskError, task, Worker, workflow } from "../../../typescript/dist/index.js";
import { basicActions, perform } from "./basic_actions.mjs";
import { messageActions, ServiceError } from "./message_actions.mjs";
import { workflowActions } from "./workflow_actions.mjs";

const TASK_TYPE = "typescript";
// Not nohup: Node.js resets ignored signals when it starts.
const FEATURES = `certificates client cluster default_name drain file_values files http journal logs progress resources
retry_hints tokens branches digests workflows output_globs messages typed_errors journal_cache
hung_handlers durable_tasks edition_2028 finally older_editions parallel_steps`.split(/\s/);

function scenario({ folder, actions, code, state = [] }, ctx) {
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
    write({ path, text, times = 1 }) {
      mkdirSync(dirname(`${ctx.folder}/${path}`), { recursive: true });
      writeFileSync(`${ctx.folder}/${path}`, text.repeat(times));
    },
    upload: (text) => ctx.files.put(Buffer.from(text)),
    publish: (name) => getClient().publish(name, { subject: ctx.taskId }),
    step({ name, actions: body, timeout_ms, max_attempts, raises }) {
      const retry = max_attempts && { maxAttempts: max_attempts, backoff: "10ms", backoffMax: "10ms" };
      const typed = raises && { raises: [ServiceError] };
      const timeout = timeout_ms && `${timeout_ms}ms`;
      return ctx.step(name, () => perform(handlers, body), { timeout, ...retry, ...typed });
    },
    signal: (name) => ctx.signal(name),
    sleep: ({ name, ms }) => ctx.sleep(name, `${ms}ms`),
    call: (child) => ctx.call(TASK_TYPE, { folder, actions: child }),
    child: ({ actions: child, ...options }) => ctx.call(TASK_TYPE, { folder, actions: child }, options),
    restart: (_, rest) => ctx.restart({ folder, actions: rest }),
  };
  Object.assign(handlers, workflowActions(ctx, folder, handlers));
  Object.assign(handlers, messageActions(ctx, state, handlers));
  const isDeployed = code && existsSync(`${folder}/${code}`);
  return perform(handlers, isDeployed ? JSON.parse(readFileSync(`${folder}/${code}`, "utf8")) : actions);
}

const [command, settings = "{}"] = process.argv.slice(2);
const { slots, resources, version, is_workflow, journal_cache_bytes, edition, drain_timeout_ms } = JSON.parse(settings);
const tasks = [
  (is_workflow ? workflow : task)(TASK_TYPE, scenario),
  task(`${TASK_TYPE}.fail`, { onChange: "fail" }, scenario),
  ...(edition ? [] : [workflow(`${TASK_TYPE}.workflow`, scenario)]),
  workflow(`${TASK_TYPE}.entity`, scenario),
];
const drainTimeout = drain_timeout_ms && `${drain_timeout_ms}ms`;
const options = { tasks, slots, resources, version, drainTimeout, journalCacheBytes: journal_cache_bytes };
function newWorker() {
  if (!edition) return new Worker(options);
  const app = new Hive("conformance", { edition, ...options });
  app.workflow(`${TASK_TYPE}.workflow`, { prefix: false }, scenario);
  return app;
}
if (command === "describe") console.log(JSON.stringify({ task_type: TASK_TYPE, features: FEATURES }));
else if (command === "rehearse") console.log(JSON.stringify((await newWorker().rehearse()).runs.map((r) => r.taskId)));
else await newWorker().run();
