// Performs the programs of program_generator.py.
// Usage: program_worker.mjs typescript old|new FOLDER
import { appendFileSync, existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Hive, StepFailed, TaskCanceledError, TaskError, TaskStoppedError } from "../../../typescript/dist/index.js";

const [revision, folder] = process.argv.slice(3);
const HOUR_MS = 3_600_000;

function note(seed, what, call, value) {
  appendFileSync(`${folder}/record`, `${JSON.stringify([seed, process.pid, what, call, value])}\n`);
}

class Run {
  constructor(ctx, seed) {
    this.ctx = ctx;
    this.seed = seed;
  }

  async program({ body, cleanup }) {
    try {
      return { revision, values: await this.sequence(body) };
    } catch (error) {
      if (error instanceof TaskStoppedError && cleanup.length > 0) await this.shield({ body: cleanup });
      throw error;
    }
  }

  async sequence(nodes) {
    const values = [];
    for (const node of nodes) values.push(await (this[node.op]?.(node) ?? this.result(node, this.start(node))));
    return values;
  }

  async effect({ id, ms, fault, hangs }) {
    await sleep(ms, null, { signal: this.ctx.abortSignal });
    const tried = `${folder}/${this.seed}-${id}`;
    if (fault === "once" && !existsSync(tried)) {
      writeFileSync(tried, "");
      throw new Error("try again");
    }
    note(this.seed, "step", id, this.ctx.stepKey);
    if (hangs && revision === "old" && existsSync(`${folder}/${this.seed}-must-hang`)) {
      writeFileSync(`${folder}/${this.seed}-hangs`, "");
      // The effect has happened, so a canceled step returns it.
      await sleep(HOUR_MS, null, { signal: this.ctx.abortSignal }).catch(() => {});
    }
    if (fault === "always") throw new TaskError(`<${id}>`, { isRetryable: false });
    return id;
  }

  start(node) {
    const { ctx } = this;
    if (node.op === "child") return ctx.start("child", { seed: this.seed, ...node }, { queue: "both" });
    if (node.op === "signal") return ctx.start(ctx.signal(node.id));
    if (node.op === "sleep") return ctx.start(ctx.sleep(node.id, `${node.never ? HOUR_MS : node.ms}ms`));
    return ctx.start(ctx.step(`${node.name} ${node.id}`, () => this.effect(node))); // a closure has no arguments
  }

  got(node, result) {
    const value = node.op === "sleep" ? node.id : result;
    note(this.seed, "got", node.id, value);
    return value;
  }

  async result(node, handle) {
    try {
      return this.got(node, await handle.result());
    } catch (error) {
      if (!(error instanceof StepFailed)) throw error;
      return this.got(node, error.message.match(/<(.*?)>/)[1]);
    }
  }

  async all({ calls }) {
    const values = await this.ctx.all(calls.map((call) => this.start(call)));
    return calls.map((call, place) => this.got(call, values[place]));
  }

  async race({ id, calls, cancels }) {
    const handles = calls.map((call) => this.start(call));
    const first = await this.ctx.first(handles);
    const winner = calls[handles.indexOf(first)].id;
    note(this.seed, "won", id, winner);
    for (const handle of handles) if (cancels && handle !== first) handle.cancel();
    const values = {};
    for (const [place, call] of calls.entries()) {
      if (!cancels && handles[place] !== first) continue;
      values[call.id] = await this.result(call, handles[place]).catch((error) => {
        if (error instanceof TaskCanceledError) return "canceled";
        throw error;
      });
    }
    return { winner, values };
  }

  shield({ body }) {
    return this.ctx.shield(() => this.sequence(body));
  }

  branches({ bodies }) {
    return Promise.all(bodies.map((body) => this.sequence(body)));
  }

  leftover(node) {
    const branch = () =>
      this.sequence([{ ...node, op: node.wait }]).catch((error) => {
        if (error instanceof TaskCanceledError || error instanceof TaskStoppedError) return this.shield(node);
        throw error;
      });
    this.ctx.start(branch);
    return true;
  }

  async undo(node) {
    let values;
    const block = async () => {
      note(this.seed, "entered", node.id, "");
      values = await this.sequence(node.body);
      if (node.fails) throw new TaskError("declined");
    };
    try {
      await this.ctx.undo(node.id, () => this.effect(node), block);
      note(this.seed, "left", node.id, "");
    } catch (error) {
      if (!(error instanceof TaskError)) throw error;
    }
    return values;
  }

  async message({ id }) {
    const target = inbox.keyed(`inbox:${this.seed}`, {});
    await this.ctx.send(target, "add", id);
    return this.ctx.ask(target, "count", id);
  }

  async stamp({ id }) {
    const time = await this.ctx.now(`time of ${id}`);
    note(this.seed, "won", id, `${time.toISOString()} ${await this.ctx.uuid(id)}`);
    return id;
  }

  async guard(node) {
    const branch = (await this.ctx.changed(node.id)) ? "new" : "old";
    note(this.seed, "won", node.id, branch);
    return { branch, values: await this.sequence(node[branch]) };
  }
}

const workerName = `${revision}-${process.pid}`;
const app = new Hive("programs", { workerName, slots: 32, queues: [revision, "both"] });
app.workflow("child", { prefix: false }, async ({ seed, id, ms, never }, ctx) => {
  if (ms || never) await ctx.sleep("work", `${never ? HOUR_MS : ms}ms`);
  note(seed, "child", id, ctx.taskId);
  return id;
});
app.workflow("program", { prefix: false }, (payload, ctx) => new Run(ctx, payload.seed).program(payload[revision]));
const inbox = app.workflow("inbox", { queue: "both" }, ({ state }, ctx) =>
  ctx.serve(state ?? [], { add: (ids, id) => ids.push(id), count: (ids, id) => ids.filter((one) => one === id).length }),
);
await app.run();
