// Performs the programs of compared_programs.py, with the package that PACKAGE names and the public API of 1.2.0.
// Usage: compared_worker.mjs typescript NAME FOLDER
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { integer } from "../../../tests/conformance/drivers/message_actions.mjs";

const { getClient, Restarting, TaskCanceledError, TaskError, TaskStoppedError, task, Worker } = await import(
  process.env.PACKAGE
);
const [queue, folder] = process.argv.slice(3);
const HOUR_MS = 3_600_000;

class DeclinedError extends Error {
  code = 402;
}

const ERRORS = {
  ordinary: (message) => new Error(message),
  mistake: (message) => new TypeError(message),
  typed: (message) => new DeclinedError(message),
  retryable: (message) => new TaskError(message, { isRetryable: true }),
  final: (message) => new TaskError(message, { isRetryable: false }),
};

const isCancel = (error) => error instanceof TaskCanceledError || error instanceof TaskStoppedError;
const schemaOf = (node) => (node.is_typed ? integer : undefined);

function shown(value) {
  if (value instanceof Error) return [value.constructor.name, value.message, value.errorType, value.code];
  if (value === undefined) return "undefined";
  if (Array.isArray(value)) return value.map(shown);
  return value?.approved === undefined ? value : [value.approved, value.timedOut];
}

class Run {
  order = 0;

  constructor(ctx, state) {
    this.ctx = ctx;
    this.state = state;
    this.notes = `${folder}/${ctx.taskId}`;
    this.isDeployed = existsSync(`${this.notes}.deployed`);
  }

  saw({ id }, value) {
    appendFileSync(this.notes, `saw ${String(++this.order).padStart(3, "0")} ${id} ${JSON.stringify(shown(value))}\n`);
  }

  async sequence(nodes = []) {
    for (const node of nodes) this.saw(node, await this.perform(node));
    return nodes.length;
  }

  perform(node) {
    return this[node.op](node);
  }

  async effect(node) {
    const { ctx } = this;
    const hang = () => sleep(HOUR_MS, null, { signal: ctx.abortSignal });
    if (node.timeout_ms) await hang();
    appendFileSync(this.notes, `effect ${node.id} ${ctx.stepKey}\n`);
    const tries = readFileSync(this.notes, "utf8").split(`effect ${node.id} `).length - 1;
    if (node.emits) ctx.emit([node.id, tries]);
    if (tries <= node.failures) throw ERRORS[node.error](node.id);
    if (node.is_lost && tries === 1) {
      writeFileSync(`${this.notes}.hangs`, "");
      await hang();
    }
    if (node.sends === "cancel") await getClient().handle(ctx.taskId).cancel();
    else if (node.sends) await getClient().handle(ctx.taskId).signal(node.sends);
    if (node.hangs) await (node.survives ? hang().catch(() => {}) : hang());
    return node.id;
  }

  step(node) {
    const options = { maxAttempts: 2, timeout: node.timeout_ms, raises: node.raises ? [DeclinedError] : undefined };
    return this.ctx.step(node.name, () => this.effect(node), options);
  }

  child({ type, body, detach }) {
    return this.ctx.call(type, { body }, { queue, detach });
  }

  sleep({ id, ms }) {
    return this.ctx.sleep(id, ms);
  }

  signal(node) {
    return this.ctx.signal(node.name ?? node.id, { timeout: node.ms, schema: schemaOf(node) });
  }

  approval({ id, ms }) {
    return this.ctx.approval(id, { timeout: ms });
  }

  branch({ body }) {
    return this.sequence(body);
  }

  handleOf(node) {
    return this.ctx.start(node.op === "branch" ? () => this.branch(node) : this.perform(node));
  }

  cancel(handle) {
    handle.cancel();
    return handle.result().catch((error) => (isCancel(error) ? error : Promise.reject(error)));
  }

  promisesOf({ members }) {
    return members.map((member) => this.perform(member));
  }

  all(node) {
    return this.ctx.all(this.promisesOf(node), { returnExceptions: node.settles });
  }

  async gather(node) {
    if (!node.settles) return Promise.all(this.promisesOf(node));
    return (await Promise.allSettled(this.promisesOf(node))).map((end) => end.reason ?? end.value);
  }

  async group({ members }) {
    const handles = members.map((member) => this.handleOf(member));
    try {
      return await Promise.all(handles.map((handle) => handle.result()));
    } finally {
      for (const handle of handles) handle.cancel();
    }
  }

  async first(node) {
    if (!node.cancels) return Object.values(await this.ctx.first(this.promisesOf(node)));
    const handles = node.members.map((member) => this.handleOf(member));
    const winner = await this.ctx.first(handles);
    this.saw(node, handles.indexOf(winner));
    for (const handle of handles) if (handle !== winner) this.saw(node, await this.cancel(handle));
    return winner.result();
  }

  race(node) {
    return Promise.race(this.promisesOf(node));
  }

  async start(node) {
    const handle = this.handleOf(node.member);
    await this.sequence(node.body);
    if (node.ends === "cancel") return this.cancel(handle);
    if (node.ends === "signal") {
      this.saw(node, await handle.id());
      await handle.signal("parent", node.id);
    }
    return node.ends === "leave" ? null : handle.result();
  }

  shield({ body }) {
    return this.ctx.shield(() => this.sequence(body));
  }

  async try(node) {
    try {
      return await this.sequence(node.body);
    } catch (error) {
      if (error instanceof Restarting || (isCancel(error) && !node.on_cancel)) throw error;
      this.saw(node, error);
      if (isCancel(error)) await this.sequence(node.on_cancel);
      if (node.rethrows) throw error;
    } finally {
      await this.sequence(node.finally);
    }
  }

  raise({ id, error }) {
    throw ERRORS[error](id);
  }

  restart({ body }) {
    return this.ctx.restart({ body });
  }

  edit(node) {
    return this.sequence(this.isDeployed ? node.new : node.old);
  }

  async changed(node) {
    return this.sequence((await this.ctx.changed(node.id)) ? node.new : node.old);
  }

  publish({ id, name }) {
    this.ctx.publish(name, id);
  }

  async request(node) {
    const request = await this.ctx.request(node.name, { timeout: node.ms, schema: schemaOf(node) });
    await this.sequence(node.body);
    await (node.rejects ? request.reject(node.id) : request.reply(node.id));
    return [request.value, request.expectsReply];
  }

  batch(node) {
    const limits = { maxWait: "30d", maxSize: node.size, quiet: node.quiet_ms };
    return this.ctx.batch(node.name, { ...limits, schema: schemaOf(node) });
  }

  serve(node) {
    const handlerOf = (body) => async (state, value) => {
      state.values.push(value);
      await this.sequence(body);
      return state;
    };
    const handlers = Object.fromEntries(Object.entries(node.handlers).map(([name, body]) => [name, handlerOf(body)]));
    const options = { idle: node.idle_ms, restartEvery: node.restart_every };
    return this.ctx.serve({ values: [], ...this.state }, handlers, options);
  }
}

const run = ({ body, state }, ctx) => new Run(ctx, state).sequence(body);
const tasks = Object.entries(JSON.parse(readFileSync(`${folder}/types.json`, "utf8"))).map(([type, options]) => {
  const { on_change: onChange, on_bug: onBug, structured, keep_limits: keepLimits } = options;
  return task(type, { onChange, onBug, structured, keepLimits }, run);
});
const newWorker = (name, replayAlways) => new Worker({ name, slots: 1000, queues: [name], tasks, replayAlways });
await newWorker(`${queue}-replaying`, true).start();
await newWorker(queue, false).run();
