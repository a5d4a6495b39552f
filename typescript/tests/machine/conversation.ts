// Plays the lines of a transcript to a machine. The README in the repository's tests/transcripts describes them.
import { type Entry, Key, type Kind } from "../../src/durable/entries.js";
import {
  Branch,
  Call,
  Group,
  MARK,
  type RecordBody,
  RUN,
  type StepEnd,
  type Wait,
} from "../../src/durable/machine/calls.js";
import { Machine, restartExit } from "../../src/durable/machine/core.js";
import {
  type Action,
  type Ending,
  type Fate,
  type Host,
  Phase,
  type Send,
} from "../../src/durable/machine/protocol.js";
import type * as Api from "../../src/generated/api.js";
import type { Answer } from "../../src/reports/advice.js";
import { appPolicy } from "./app_policy.js";
import { ModelNode } from "./model_node.js";

const FLAGS = ["detached", "timeout", "free", "draining", "retry"];
/** Flags only after a handle, because these words also name handles. */
const CALL_FLAGS = ["single", "undo"];

type Options = Record<string, string | undefined>;

function textOf(key: Key | Api.JournalKey | undefined): string {
  return `${key?.kind}:${key instanceof Key ? key : Key.of({ key } as Entry)}`;
}

function keyOf(text: string): Key {
  const [kind, name = "", count = 1] = text.split(/[:#]/);
  return new Key(kind as Kind, name, Number(count));
}

function describeRecord(record: Api.JournalRecord): string {
  const ofStep = record.is_marker ? String(record.step?.value) : record.step?.outcome;
  const what = ofStep ?? ["open", "withdraw", "wait", "call", "deliver"].find((field) => field in record);
  const flags = ["shielded", "inserted", "undo"].filter((flag) => `is_${flag}` in record || flag in record);
  return ["send", what, textOf(record.key), ...flags].join(" ");
}

function describeAction(action: Action): string | undefined {
  if (action.type === "found") return `${action.finding.isBug ? "bug" : "warning"} ${action.finding.kind}`;
  if (action.type === "runStep") return `run ${textOf(action.call.key)} try ${action.tryNumber}`;
  if (action.type === "stopStep") return `stop ${textOf(action.call.key)}`;
  return action.type === "send" && action.record.key ? describeRecord(action.record) : undefined;
}

function describeEnding(ending: Ending = {}): string {
  if (ending === "stopped") return "end stopped";
  const { awaited = [], needs_all } = ending.suspended ?? {};
  return ["end", ...Object.keys(ending), ...(needs_all ? ["all"] : []), ...awaited.map(textOf)].join(" ");
}

function hostOf({ free, draining, outside }: Options = {}): Host {
  return {
    isDraining: () => Boolean(draining),
    isFull: () => !free,
    canKeep: () => false,
    objection: (decision) => (decision === outside ? { ms: 1000 } : undefined),
    rivalTimers: () => "none",
    doomed: () => [],
    reportBranchErrors: () => undefined,
    branchExit: () => undefined,
  };
}

export class Conversation {
  readonly #node = new ModelNode();
  readonly #messages: Record<string, Branch> = {};
  readonly #handles = new Map<string, Wait>();
  readonly #outputs: string[] = [];
  #machine = new Machine({}, appPolicy(), 0);
  #unanswered: Send[] = [];
  #now = 0;

  readonly #inputs: Record<string, (options: Options, ...words: string[]) => void> = {
    attempt: (_, ...traits) => this.#attempt(traits),
    step: (options, handle) => this.#call("step", RUN, handle, options),
    guard: (options, handle) => this.#call("step", MARK, handle, { ...options, args: "marker" }),
    sleep: (options, handle) => this.#call("sleep", { wait: {} }, handle, options),
    signal: (options, handle) => this.#call("timeout", options.timeout ? { wait: {} } : undefined, handle, options),
    child: (options, handle) => this.#call("call", { call: {} }, handle, options),
    ask: (options, handle) => this.#call("ask", { deliver: {} }, handle, options),
    approval: (options, handle) => this.#call("approval", { wait: { prompt: options.prompt } }, handle, options),
    all: (_, handle, ...members) => this.#handles.set(handle, new Group(this.#waits(members), true)),
    first: (_, handle, ...members) => this.#handles.set(handle, new Group(this.#waits(members), false)),
    watch: (_, ...handles) => this.#waits(handles).map((wait) => this.#machine.watch(wait)),
    unwatch: (_, ...handles) => this.#waits(handles).map((wait) => this.#machine.unwatch(wait)),
    cancel: ({ shield }, handle) => this.#machine.cancel(this.#wait(handle), [Number(shield)]),
    restart: () => this.#machine.restart(),
    function: (_, fate) => this.#endFunction(fate as Fate),
    conclude: () => this.#machine.conclude(false, hostOf()),
    rest: (options) => this.#print(this.#rest(hostOf(options))),
    ended: (_, step, outcome) => this.#machine.stepEnded(this.#wait(step) as Call, { outcome } as StepEnd, this.#now),
    answer: ({ retry }) => this.#answer((record) => this.#node.answer(record, Boolean(retry))),
    refuse: (_, action) => this.#answer(() => ({ status: {}, advice: { action } }) as Answer),
    node: (_, event, subject, outcome) => this.#changeNode(event, subject, outcome),
    hear: () => this.#machine.heard(this.#node.page(), this.#now),
    stop: () => this.#machine.end("stopped"),
    after: (_, seconds) => {
      this.#now += 1000 * Number(seconds);
    },
  };

  /** Returns the outputs of one input. */
  say(line: string): string[] {
    const [command = "", ...given] = line.split(" ");
    const callFlags = ["step", "child", "ask"].includes(command) ? CALL_FLAGS : [];
    const isFlag = (word: string, place: number) => FLAGS.includes(word) || (place > 0 && callFlags.includes(word));
    const words = given.map((word, place) => (isFlag(word, place) ? `${word}=yes` : word));
    const options = Object.fromEntries(words.filter((word) => word.includes("=")).map((word) => word.split("=")));
    const input = this.#inputs[command];
    if (!input) throw new Error(`unknown input: ${line}`);
    input(options, ...words.filter((word) => !word.includes("=")));
    this.#takeActions();
    return this.#outputs.splice(0);
  }

  #takeActions(): void {
    for (const action of this.#machine.actions.take(Number.POSITIVE_INFINITY)) {
      if (action.type === "send" && action.id) this.#unanswered.push(action);
      const output = describeAction(action);
      if (output) this.#outputs.push(output);
    }
  }

  #print(verdict: string): void {
    this.#takeActions();
    this.#outputs.push(verdict);
  }

  #wait(handle: string): Wait {
    return this.#handles.get(handle) as Wait;
  }

  #waits(handles: string[]): Wait[] {
    return handles.map((handle) => this.#wait(handle));
  }

  #attempt(traits: string[]): void {
    this.#machine = new Machine(this.#node.page(), appPolicy(...traits), this.#now);
    this.#handles.clear();
    this.#unanswered = [];
  }

  #call(kind: Kind, body: RecordBody | undefined, handle: string, options: Options): void {
    const { name = handle, args = "none", shield, detached, single, undo, prompt, message } = options;
    const fingerprint = ["call", "step", "ask"].includes(kind) ? args : undefined;
    const flags = { isDetached: Boolean(detached), isSingle: Boolean(single), isQuiet: kind !== "step" };
    const call = new Call({ kind, name, body, fingerprint, prompt, ...flags });
    const branches = undo ? [new Branch({ undoAfter: 0 })] : [];
    if (message) {
      this.#messages[message] ??= new Branch({ isMessage: true });
      branches.push(this.#messages[message]);
    }
    this.#handles.set(handle, call);
    this.#machine.call(call, { shields: shield ? [Number(shield)] : [], branches });
    if (!call.isAdmitted && call.droppedBy !== "restart") this.#print("refused");
  }

  #endFunction(fate: Fate): void {
    const report = this.#machine.phase === Phase.RESTARTING && { restarted: {} };
    const hasThrown = fate !== "returned";
    const act = fate === "returned" || fate === "final" ? "ends" : undefined;
    this.#machine.functionEnded(report && !hasThrown ? restartExit(report) : { fate, act, hasThrown });
    this.#machine.beginClosing(hostOf());
  }

  #rest(host: Host): string {
    const verdict = this.#machine.atRest(this.#now, host);
    if (verdict.type === "stuck") return ["stuck", ...verdict.keys.map(textOf)].join(" ");
    if (verdict.type === "end") return describeEnding(this.#machine.ending);
    if (verdict.type !== "deliver") return verdict.type;
    // During a restart, a wait for a signal throws here and stays pending in Python. Neither takes the signal.
    const shown = verdict.waits.filter((wait) => wait instanceof Group || wait.droppedBy !== "restart");
    const results = shown.map((wait) => `deliver ${this.#handleOf(wait)}: ${this.#resultOf(wait)}`);
    return results.join(", ") || this.#rest(host);
  }

  #handleOf(wait: Wait | undefined): string | undefined {
    return [...this.#handles].find(([, known]) => known === wait)?.[0];
  }

  #resultOf(wait: Wait): string | undefined {
    if (this.#machine.isOvertakenByCancel(wait)) return `${textOf(this.#machine.metCancel?.key)} canceled`;
    if (wait instanceof Group) return this.#handleOf(wait.winner);
    return wait.entry ? `${textOf(wait.entry.key)} ${wait.entry.outcome}` : "dropped";
  }

  /** Also answers the requests for news that follow. */
  #answer(answerTo: (record: Api.JournalRecord) => Answer): void {
    const sends = this.#unanswered.splice(0);
    for (const send of sends) {
      this.#machine.answered(send, answerTo(send.record), this.#now);
      this.#takeActions();
      sends.push(...this.#unanswered.filter(({ call }) => !call));
      this.#unanswered = this.#unanswered.filter(({ call }) => call);
    }
  }

  #changeNode(event: string, subject: string, outcome = "completed"): void {
    if (event === "signal") this.#node.signal(subject);
    else if (event === "close") this.#node.close(keyOf(subject), { outcome });
    else if (event === "cancel") this.#node.cancel();
    else throw new Error(`unknown event: ${event}`);
  }
}
