// What a function waits for, and the order in which results reach it.
//
// A function must see the same results in the same order when it runs live and when it is replayed. So a result is
// delivered only while the function waits for it, and the lowest journal number always goes first. Only the marker of
// a false guard goes before that, because the code that wrote the journal did not wait there.
import { type Entry, FIRST_CANCEL, Key } from "../entries.js";
import { AT_ONCE, Call, type DropCause, Group, type Wait } from "./calls.js";
import { Heap } from "./heap.js";
import type { Policy } from "./policy.js";
import type { Progress } from "./progress.js";
import type { BatchEnd, Claim, Signals } from "./signals.js";

const BEFORE_ALL = -2; // the rank of a false guard
const GIVEN_UP = {
  outcome: "failed",
  child_state: "failed",
  message: "it kept failing, and was given up because another member of ctx.all has failed",
} as const;

type Watcher = Group | "function";

interface Ready {
  readonly number: number;
  /** The number, or `BEFORE_ALL`. */
  readonly rank: number;
  /** Orders waits with the same rank. */
  readonly turn: number;
  readonly wait: Wait;
}

/** Pairs closed entries with the waits of one attempt. */
export class Waits {
  /** Rises whenever the function begins to wait. */
  turns = 0;
  /** How many results the function has received. A whole batch is one. */
  resultCount = 0;
  readonly #roots = new Set<Wait>();
  readonly #watchers = new Map<Wait, Set<Watcher>>();
  readonly #everWatched = new Set<Wait>();
  readonly #membersLeft = new Map<Group, Set<Wait>>();
  /** The waits that have a result. Items can be stale. */
  readonly #ready = new Heap<Ready>((left, right) => (left.rank - right.rank || left.turn - right.turn) < 0);
  /** The other waits with their turns, by the ids of the entries that would end them. */
  readonly #expected = new Map<string, Map<Wait, number>>();
  #rootsAtCancel: Set<Wait> | undefined;

  constructor(
    private readonly policy: Policy,
    private readonly closed: ReadonlyMap<string, Entry>,
    private readonly signals: Signals,
    private readonly progress: Progress,
  ) {}

  // Watching

  /** What the function is waiting for now, without the members of groups. */
  get roots(): ReadonlySet<Wait> {
    return this.#roots;
  }

  /** Notes that the function waits for this result. The result gets a turn, even if it was delivered before. */
  watch(wait: Wait): void {
    this.#roots.add(wait);
    this.#addWatcher(wait, "function");
  }

  /** Notes that the function no longer waits for this result. A wait that nobody watches takes no signal. */
  unwatch(wait: Wait): void {
    this.#roots.delete(wait);
    this.#removeWatcher(wait, "function");
  }

  /** Whether the function waits for it now, alone or in a group. */
  isWatched(wait: Wait): boolean {
    return this.#watchers.has(wait);
  }

  wasWatched(wait: Wait): boolean {
    return this.#everWatched.has(wait);
  }

  /** The members that a group is still waiting for. */
  membersLeft(group: Group): Wait[] {
    return [...(this.#membersLeft.get(group) ?? [])];
  }

  /** The calls behind a wait whose results have not been delivered. */
  unfinishedCalls(wait: Wait): Call[] {
    if (wait instanceof Call) return wait.number ? [] : [wait];
    return this.membersLeft(wait).flatMap((member) => this.unfinishedCalls(member));
  }

  #addWatcher(wait: Wait, watcher: Watcher): void {
    this.#watchers.set(wait, (this.#watchers.get(wait) ?? new Set<Watcher>()).add(watcher));
    this.#everWatched.add(wait);
    if (wait instanceof Call || wait.number || wait.members.length === 0) {
      this.#place(this.turns++, wait);
    } else if (!this.#membersLeft.has(wait)) {
      const members = new Set(wait.members);
      this.#membersLeft.set(wait, members);
      for (const member of members) this.#addWatcher(member, wait);
    }
  }

  #removeWatcher(wait: Wait, watcher: Watcher): void {
    const watchers = this.#watchers.get(wait);
    if (!watchers?.delete(watcher) || watchers.size > 0) return;
    this.#watchers.delete(wait);
    if (wait instanceof Group) this.#releaseMembers(wait);
  }

  #releaseMembers(group: Group): void {
    for (const member of this.membersLeft(group)) this.#removeWatcher(member, group);
    this.#membersLeft.delete(group);
  }

  // The order of results

  /** Looks again at the waits that expect this entry. It has closed, or they expect another one now. */
  review(id: string): void {
    const expecting = this.#expected.get(id);
    if (!expecting) return;
    this.#expected.delete(id);
    for (const [wait, turn] of expecting) if (this.isWatched(wait)) this.#place(turn, wait);
  }

  /** Ends a wait without a record. It ignores the entry, which may have closed by the time of a replay. */
  drop(call: Call, cause: DropCause): void {
    call.drop(cause);
    this.#place(this.turns++, call);
  }

  /** The number of the result whose turn it is, or 0. With `onlyShielded`, the other waits lose their turn for good. */
  nextNumber(onlyShielded: boolean): number {
    for (let first = this.#ready.first; first; first = this.#ready.first) {
      const isWanted = this.isWatched(first.wait) && (!onlyShielded || this.#concernsShield(first.wait));
      if (isWanted && this.#numberOf(first.wait) === first.number) return first.number;
      this.#ready.dropFirst();
      if (isWanted) this.#place(first.turn, first.wait); // another wait has taken its signal
    }
    return 0;
  }

  /** Whether the wait, or a group that watches it, is shielded. An undo awaits its block's calls in such a group. */
  #concernsShield(wait: Wait): boolean {
    return [wait, ...(this.#watchers.get(wait) ?? [])].some((one) => one !== "function" && one.isShielded);
  }

  /** Whether the result that {@link nextNumber} has found is the marker of a false guard. */
  get isGuardNext(): boolean {
    return this.#ready.first?.rank === BEFORE_ALL;
  }

  /** The entry of the next result, if only an earlier attempt has canceled its call. */
  get staleWithdrawal(): Entry | undefined {
    const { wait } = this.#ready.first as Ready;
    const entry = wait instanceof Call && !wait.isWithdrawn && !wait.number ? this.#entryOf(wait) : undefined;
    return entry?.outcome === "withdrawn" ? entry : undefined;
  }

  /** Delivers the next result. Returns the roots that it ends, which are none if it has only reached a group. */
  deliver(): Wait[] {
    const { wait } = this.#ready.first as Ready;
    this.#ready.dropFirst();
    if (!wait.number) this.#settle(wait);
    const ended: Wait[] = [];
    this.#tellWatchers(wait, ended);
    if (this.progress.hasMetCancel) this.#rootsAtCancel ??= new Set(this.#roots);
    return ended;
  }

  /**
   * Whether a delivered wait gives the task's cancel in place of its result, because another branch has met the cancel
   * first. This branch would otherwise go on, and its later calls would count as cleanup.
   */
  isOvertakenByCancel(wait: Wait): boolean {
    return !wait.isShielded && Boolean(this.#rootsAtCancel?.has(wait));
  }

  #settle(wait: Wait): void {
    if (wait instanceof Group) {
      wait.settle(undefined); // it is empty
      return;
    }
    const entry = this.#entryOf(wait) as Entry;
    if (entry.key.kind === "signal" && entry.outcome !== "canceled") this.signals.take(Key.of(entry), wait);
    if (!this.signals.claimOf(wait)) this.resultCount++;
    this.progress.receive(entry, wait.isShielded);
    wait.settle(entry);
  }

  #tellWatchers(wait: Wait, ended: Wait[]): void {
    const watchers = this.#watchers.get(wait) ?? [];
    this.#watchers.delete(wait);
    this.#roots.delete(wait);
    for (const watcher of watchers) {
      if (watcher === "function") ended.push(wait);
      else this.#tellGroup(watcher, wait, ended);
    }
  }

  #tellGroup(group: Group, member: Wait, ended: Wait[]): void {
    const left = this.#membersLeft.get(group);
    left?.delete(member);
    // A race that this same result has ended may have released the group's members already.
    const hasAll = left ? left.size === 0 : group.members.every(({ number }) => number);
    if (group.number || (group.isAll && !hasAll)) return;
    group.settle(member);
    this.#releaseMembers(group);
    this.#tellWatchers(group, ended);
  }

  #place(turn: number, wait: Wait): void {
    const number = this.#numberOf(wait);
    if (number) {
      const entry = wait instanceof Call ? this.closed.get(wait.key.id) : undefined;
      const isFalseGuard = entry?.is_marker && entry.is_inserted && entry.outcome === "completed";
      this.#ready.push({ number, rank: isFalseGuard ? BEFORE_ALL : number, turn, wait });
    } else if (wait instanceof Call) {
      for (const { id } of wait.isSignal ? [...this.keysOf(wait), FIRST_CANCEL] : [wait.key]) {
        this.#expected.set(id, (this.#expected.get(id) ?? new Map()).set(wait, turn));
      }
    }
  }

  #numberOf(wait: Wait): number {
    return wait.number || (wait instanceof Call ? (this.#entryOf(wait)?.number ?? 0) : AT_ONCE);
  }

  /** The call's result. A parked child or ask that was withdrawn, but not by the function, was given up. */
  #entryOf(call: Call): Entry | undefined {
    if (!call.isAdmitted) return undefined;
    const entry = call.isSignal ? this.#signalEntry(call) : this.closed.get(call.key.id);
    if (entry?.outcome !== "withdrawn" || call.isWithdrawn || call.key.kind === "step") return entry;
    return entry.is_persistent ? { ...entry, ...GIVEN_UP } : entry;
  }

  // Signals

  /** The entries of which any ends the wait. */
  keysOf(call: Call): Key[] {
    return call.isSignal && !call.isWithdrawn ? [this.signals.next(call.key.name), call.key] : [call.key];
  }

  /** Gives the claim's signals back, so that the next waits for their name get them again. */
  giveBack(claim: Claim): void {
    if (claim.held === 0) return;
    const expected = this.signals.next(claim.name);
    this.signals.untake(claim);
    const ready: Ready[] = [];
    for (; this.#ready.first; this.#ready.dropFirst()) ready.push(this.#ready.first);
    for (const { turn, wait } of ready) if (this.isWatched(wait)) this.#place(turn, wait);
    this.review(expected.id);
  }

  /** Ends a batch. One that has returned keeps its signals, and any other gives them back. */
  endBatch(claim: Claim, end: BatchEnd): void {
    if (end === "returned") this.resultCount++;
    else this.giveBack(claim);
    if (end !== "canceled") this.signals.keep(claim);
  }

  /**
   * The entry that ends a wait for a signal: the earliest of the signal, its timeout and the task's cancel. The cancel
   * is added here, because the node cannot cancel such a wait.
   */
  #signalEntry(call: Call): Entry | undefined {
    const found = this.keysOf(call).flatMap(({ id }) => this.closed.get(id) ?? []);
    const cancel = call.isShielded ? undefined : this.closed.get(FIRST_CANCEL.id);
    if (cancel && (this.policy.hasFinalCancel || cancel.number > call.origin.seenNumber)) found.push(cancel);
    return found.sort((left, right) => left.number - right.number)[0];
  }
}
