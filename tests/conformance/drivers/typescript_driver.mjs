// The conformance driver of the TypeScript worker. Usage: typescript_driver.mjs describe|run|rehearse [SETTINGS]
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { getClient, Hive, TaskError } from "../../../typescript/dist/index.js";
import { basicActions, perform } from "./basic_actions.mjs";
import { duration, messageActions, ServiceError } from "./message_actions.mjs";
import { workflowActions } from "./workflow_actions.mjs";

const TASK_TYPE = "typescript";
// Not nohup: Node.js resets ignored signals when it starts.
const FEATURES = `certificates client cluster default_name drain file_values files http journal logs progress resources
retry_hints tokens branches digests workflows output_globs messages typed_errors journal_cache
hung_handlers finally parallel_steps workflow_retries`.split(/\s/);
const JOURNAL_CALL = /"(step|signal|sleep|call|restart|changed|child|start|shield|number|undo)":/;

function scenario({ folder, actions, code, state = [] }, ctx) {
  const handlers = {
    ...basicActions(folder, () => ctx.abortSignal),
    fail({ message, is_retryable = false, retry_after_ms, hold_limits_ms }) {
      throw new TaskError(message, {
        isRetryable: is_retryable,
        retryAfter: duration(retry_after_ms),
        holdLimits: duration(hold_limits_ms),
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
      return ctx.step(name, () => perform(handlers, body), { timeout: duration(timeout_ms), ...retry, ...typed });
    },
    signal: (name) => ctx.signal(name),
    sleep: ({ name, ms }) => ctx.sleep(name, duration(ms)),
    call: (child) => handlers.child({ actions: child }),
    child({ actions: child, ...options }) {
      const target = JOURNAL_CALL.test(JSON.stringify(child)) ? workflow : task;
      return ctx.call(target, { folder, actions: child }, { name: TASK_TYPE, ...options });
    },
    restart: (_, rest) => ctx.restart({ folder, actions: rest, code: undefined }),
  };
  Object.assign(handlers, workflowActions(ctx, folder, handlers));
  Object.assign(handlers, messageActions(ctx, state, handlers));
  const isDeployed = code && existsSync(`${folder}/${code}`);
  return perform(handlers, isDeployed ? JSON.parse(readFileSync(`${folder}/${code}`, "utf8")) : actions);
}

const [command, settings = "{}"] = process.argv.slice(2);
const { slots, resources, version, journal_cache_bytes: journalCacheBytes, drain_timeout_ms } = JSON.parse(settings);
const drainTimeout = duration(drain_timeout_ms);
const app = new Hive("conformance", { slots, resources, version, drainTimeout, journalCacheBytes });
const task = app.task(TASK_TYPE, { prefix: false }, scenario);
const workflow = app.workflow(`${TASK_TYPE}.workflow`, { prefix: false }, scenario);
app.workflow(`${TASK_TYPE}.lenient`, { prefix: false, onChange: "fail" }, scenario);
app.workflow(`${TASK_TYPE}.entity`, { prefix: false }, scenario);
if (command === "describe") console.log(JSON.stringify({ task_type: TASK_TYPE, features: FEATURES }));
else if (command === "rehearse") console.log(JSON.stringify((await app.rehearse()).runs.map((run) => run.taskId)));
else await app.run();
