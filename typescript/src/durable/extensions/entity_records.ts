// The steps in which an entity records its state, so that changed code cannot change its past. One holds the state
// before the first message, and one the state after each message. The latter has no value if nothing has changed.
import { Raw, stringify } from "../../base/json.js";
import { Key, type Runtime, withSuffix } from "../extension.js";

const REASON_MAX = 1000; // characters, which fit the node's 4 KiB

export type Moment = "initial" | "state";
export type Outcome = { rejection?: string; remark?: string; hasReply?: boolean };

export class EntityRecords {
  /** The JSON of the last state that was recorded. Empty before the first message. */
  text = "";
  /** Whether no earlier attempt has finished the current message. */
  isNew = false;
  #message = { name: "", count: 0 };
  #pending: Promise<void>[] = [];
  /** The recorded states that the replay has yet to reach, the last one first. */
  readonly #ahead: Key[];

  constructor(readonly runtime: Runtime) {
    const states = runtime.machine.closedEntries().filter(
      ({ key }) => key.kind === "step" && /\.state:\d+$/.test(key.name as string),
    );
    this.#ahead = states.sort((left, right) => right.number - left.number).map((entry) => Key.of(entry));
  }

  /**
   * Those of the `names` that the next message can have. A replay keeps the recorded order, or a new handler would put
   * the messages that have waited for it into the past.
   */
  nextNames(names: string[]): string[] {
    while (this.#ahead.length > 0 && !this.runtime.machine.isUnasked(this.#ahead.at(-1) as Key)) this.#ahead.pop();
    const step = this.#ahead.at(-1)?.name;
    if (step === undefined) return names;
    const recorded = names.filter((name) => withSuffix(name, step.slice(step.lastIndexOf("."))) === step);
    return recorded.length > 0 ? recorded : names;
  }

  /** Sets the current message: the one of this name that the entity has just taken. */
  noteMessage(name: string): void {
    this.#message = { name, count: this.runtime.machine.takenSignals(name) };
  }

  /** The JSON that an earlier attempt has recorded: null for an unchanged state, and undefined without an entry. */
  saved(moment: Moment): string | null | undefined {
    const entry = this.runtime.machine.closedEntry(new Key("step", this.#nameOf(moment), 1));
    this.isNew = entry?.outcome !== "completed";
    if (!entry || this.isNew) return undefined;
    if (entry.value === undefined || entry.value === null) return null;
    this.text = stringify(entry.value, "state");
    return this.text;
  }

  /** The key of the current message. */
  get key(): Key {
    return new Key("signal", this.#message.name, this.#message.count);
  }

  /** The number of the current message's entry. */
  get number(): number {
    return this.runtime.machine.closedEntry(this.key)?.number as number;
  }

  /** The signal by which an operator lets the current message fail. */
  get dropSignal(): string {
    return `ctx.drop:${this.runtime.generation}.${this.number}`;
  }

  /** Whether {@link dropSignal} had come before the message was finished. Records the answer for replays. */
  checkDrop(): boolean {
    const { runtime } = this;
    const memo = `drop:${this.number}`;
    if (!runtime.machine.closedEntry(new Key("signal", this.dropSignal, 1))) return false;
    if (this.saved("state") === undefined) runtime.seen.add(memo);
    return runtime.seen.has(memo);
  }

  /** The current message's name in logs and errors. */
  get title(): string {
    return String(this.key);
  }

  /**
   * Records the state at this moment. Call it after {@link saved}. It only queues the step, which then shares a commit
   * with the next step or the reply. The node lists a rejected signal among the failures, because its sender is not
   * told. It lists a rejected request only if that has a remark.
   */
  record(moment: Moment, text: string, { rejection, remark, hasReply = true }: Outcome = {}): void {
    const value = text === this.text ? undefined : new Raw(text);
    if (this.isNew) this.text = text;
    const isListed = rejection !== undefined && (!hasReply || remark);
    const report = `${hasReply ? "request" : "signal"} ${this.title}${remark ? ` (${remark})` : ""}: ${rejection}`;
    const droppedMessage = isListed ? report.slice(0, REASON_MAX).toWellFormed() : undefined;
    // An attempt can be lost before its reply, and new code must then not give the opposite answer.
    const how = { isRejection: rejection !== undefined && hasReply, isQuiet: hasReply, droppedMessage };
    this.#pending.push(this.runtime.record(this.#nameOf(moment), value, how));
  }

  /** Waits until the node has the steps. */
  async wait(): Promise<void> {
    for (const pending of this.#pending.splice(0)) await pending;
  }

  #nameOf(moment: Moment): string {
    return withSuffix(this.#message.name, `.${moment}:${this.#message.count}`);
  }
}
