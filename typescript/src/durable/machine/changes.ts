// Compares the code with its journal: what lies ahead of a call, and whether the two have diverged.
import { type Entry, Key } from "../entries.js";
import type { Branch, Call, Origin } from "./calls.js";
import { type Finding, findingOf, misuse } from "./findings.js";
import type { Page } from "./journal_copy.js";
import { ADVICE, type Matcher } from "./matching.js";
import type { Policy } from "./policy.js";
import type { RivalTimers } from "./protocol.js";

const NAMES_TOLD = 20;
export const STEP_ADVICE = "move it into a step, or use ctx.sleep";

function positionOf(entry: Entry | undefined): number {
  return entry?.position ?? 0;
}

function isTrue(entry: Entry): boolean {
  return Boolean(entry.is_marker) && entry.value === true;
}

/** Detects whether the code has changed since it wrote the journal. The answers hold only when the code is at rest. */
export class Changes {
  /** The code has been compared with the journal, which happens once, before its first new work. */
  isJudged = false;
  /** The position of the last suspension, or -1. */
  suspendedPosition: number;
  readonly #entries: readonly Entry[];
  /** The entries that may still be unasked, sorted by position. Those that were asked for are popped off the end. */
  readonly #byPosition: Entry[];
  /** Like `#byPosition`, but without markers. */
  readonly #workByPosition: Entry[];
  /** An index into `#workByPosition`. All entries before it have been asked for. */
  #firstUnasked = 0;
  readonly #undos: readonly Entry[];
  readonly #repeatedUndoNumber: number;
  /** The true markers after which an attempt was lost before it had recorded anything else. */
  #lastOfLost: Entry[];
  /** The latest answers of guards, by message and name. */
  readonly #answers = new Map<Branch | undefined, Map<string, boolean>>();

  constructor(
    private readonly policy: Policy,
    private readonly matcher: Matcher,
    page: Page,
  ) {
    this.suspendedPosition = page.suspended_position ?? -1;
    this.#entries = page.entries ?? [];
    this.#undos = this.#entries.filter((entry) => entry.undo);
    this.#repeatedUndoNumber = page.repeated_undo_number || Infinity;
    const placed = policy.hasDigests ? [...matcher.unasked] : [];
    this.#byPosition = placed.sort((left, right) => positionOf(left) - positionOf(right));
    this.#workByPosition = placed.filter((entry) => !entry.is_marker);
    const [lostAfter, highest] = [page.lost_after_number ?? 0, positionOf(placed.at(-1))];
    this.#lastOfLost = placed.filter((entry) => isTrue(entry) && entry.number <= lostAfter && entry.number > highest);
  }

  /** Updates the position of the last suspension, when a new attempt continues the same function in memory. */
  resume(page: Page): void {
    this.suspendedPosition = page.suspended_position ?? -1;
  }

  /** Whether the function is expected to ask for more recorded entries. */
  get hasEntriesAhead(): boolean {
    return !this.isJudged && this.matcher.unaskedWork.size > 0;
  }

  /**
   * Whether a new call at this position is inserted, because an earlier attempt has got past it. Recorded markers count
   * only if the call is a marker too, or all work after a deleted guard would count as inserted.
   */
  isInserted(position: number, isMarker: boolean): boolean {
    if (isMarker && !this.policy.hasDigests) return this.matcher.unaskedWork.size > 0;
    if (this.suspendedPosition >= position) return true;
    const entries = isMarker ? this.#byPosition : this.#workByPosition;
    while (entries.length > 0 && !this.matcher.unasked.has(entries.at(-1) as Entry)) entries.pop();
    return entries.length > 0 && positionOf(entries.at(-1)) >= position;
  }

  /** Remembers a guard's recorded answer, if it has one, so that later guards of that name can repeat it. */
  noteGuard(guard: Call, entry: Entry | undefined): void {
    if (entry?.outcome === "completed") this.#keepAnswer(guard, entry.value === true);
  }

  /** Decides the value of a new marker. */
  answer(guard: Call, isInserted: boolean): boolean {
    const answer = this.#answers.get(guard.message)?.get(guard.key.name) ?? !isInserted;
    this.#keepAnswer(guard, answer);
    return answer;
  }

  #keepAnswer({ key, message }: Call, answer: boolean): void {
    this.#answers.set(message, (this.#answers.get(message) ?? new Map()).set(key.name, answer));
  }

  /** Whether an earlier attempt had made a call that is still unasked when it received this result. */
  isOvertaking(number: number): boolean {
    const first = this.hasEntriesAhead ? this.#earliestUnasked() : undefined;
    return first !== undefined && positionOf(first) < number;
  }

  #earliestUnasked(): Entry | undefined {
    let entry = this.#workByPosition[this.#firstUnasked];
    while (entry && !this.matcher.unasked.has(entry)) entry = this.#workByPosition[++this.#firstUnasked];
    return entry;
  }

  /** Whether an earlier attempt has begun an undo. */
  get hasUndo(): boolean {
    return this.#undos.length > 0;
  }

  /** An undo that the code has not asked for. The function would go on as if the undone effects still held. */
  get skippedUndo(): Entry | undefined {
    return this.#undos.find((entry) => this.matcher.unaskedWork.has(Key.of(entry).id));
  }

  /** Whether these calls only repeat undos that a retry has removed. Later entries are asked for afterwards. */
  areRepeatedUndos(calls: readonly Call[]): boolean {
    return this.#repeatedUndoNumber < Infinity && calls.every((call) => call.undoAfter !== undefined);
  }

  /** Whether all unasked entries have followed the failure of an undo that was repeated since. */
  get areUnaskedObsolete(): boolean {
    return positionOf(this.#earliestUnasked()) >= this.#repeatedUndoNumber;
  }

  /** The names of the first unasked entries. */
  passedBy(): string[] {
    return [...this.matcher.unaskedWork.values()].slice(0, NAMES_TOLD).map(String);
  }

  /**
   * Marks the code as judged, before new work starts. Returns a finding if the code has skipped a guard whose branch
   * may have been running when an attempt was lost, or whose branch has left out one of the `fresh` calls.
   */
  judge(position: number, fresh: readonly { origin: Origin }[]): Finding | undefined {
    const hasDiverged = this.hasEntriesAhead;
    const leftOut = this.#lastLeftOut(fresh);
    this.isJudged = true;
    const lost = this.#skippedGuard(this.#lastOfLost, position);
    const guard = lost ?? (leftOut < 0 ? undefined : this.#skippedGuard(this.matcher.unasked, leftOut));
    if (!guard) return undefined;
    this.#lastOfLost = [];
    if (hasDiverged) return undefined; // that finding has named the guard
    return this.#blameGuard(`the code has changed: it starts new work, but has not asked for ${guard}`, guard);
  }

  /**
   * The highest position of these calls that the run was suspended past, or -1. An inserted result does not move the
   * position, so later calls would look left out.
   */
  #lastLeftOut(fresh: readonly { origin: Origin }[]): number {
    const passed = fresh.map(({ origin }) => origin.position).filter((one) => one <= this.suspendedPosition);
    const last = passed.reduce((most, one) => Math.max(most, one), -1);
    const isInsertedResult = (entry: Entry): boolean => !!entry.is_inserted && !entry.is_marker && entry.number > 0;
    return last < 0 || this.#entries.some(isInsertedResult) ? -1 : last;
  }

  /** The finding for a function that does `act` although entries are unasked. It names the likely cause. */
  divergence(act: string, position: number, timers: RivalTimers): Finding {
    const { policy, skippedUndo } = this;
    if (skippedUndo) {
      const problem = `an earlier attempt has run the undo ${Key.of(skippedUndo)}, but this one goes on without it`;
      return misuse(`${problem}; restore the code, which a cancel needs too`);
    }
    const message = `the code has changed: it ${act}, but has not asked for ${this.passedBy().join(", ")}`;
    const guard = this.#skippedGuard(this.matcher.unasked, position);
    if (guard) return this.#blameGuard(message, guard);
    // A timer that is still pending has not beaten a signal, because the function is suspended before it fires.
    if (timers !== "none" && this.#mayFollowRace(timers === "fired"))
      return findingOf("lost_timer", `${message}; a timer outside steps may have decided this; ${STEP_ADVICE}`);
    return findingOf("unasked", policy.acceptsChangedArguments ? message : `${message}; ${ADVICE}`);
  }

  /**
   * The finding for a function that awaits a call which only an earlier attempt has canceled. The call stays canceled,
   * because making it again could repeat its effects.
   */
  judgeWithdrawal(entry: Entry): Finding {
    const problem = `an earlier attempt has canceled the ${entry.key.kind} ${Key.of(entry)}, but this one has not`;
    const advice = "the call stays canceled, so restore the code, or cancel this run and rerun it";
    return findingOf("withdrawal", `${problem}; ${advice}`);
  }

  /** A guard that this run has passed as true, and that the code has skipped on its way to `position`. */
  #skippedGuard(entries: Iterable<Entry>, position: number): Key | undefined {
    for (const entry of entries) {
      if (isTrue(entry) && this.matcher.unasked.has(entry) && positionOf(entry) <= position) return Key.of(entry);
    }
    return undefined;
  }

  #blameGuard(message: string, guard: Key): Finding {
    const cause = `newer code has passed ctx.changed as true at ${guard}, so this run needs the code with that guard`;
    return findingOf("marker", `${message}; ${cause}`);
  }

  /**
   * Whether the first unasked entry began while another call was unfinished, so that a race may have led to it. A wait
   * for a signal leaves no trace, so `withSignals` counts every later signal. Without positions, nothing shows a race.
   */
  #mayFollowRace(withSignals: boolean): boolean {
    const { unasked } = this.matcher;
    const first = this.#earliestUnasked();
    if (!first) return false;
    const position = positionOf(first);
    const isRival = (entry: Entry) =>
      entry.key.kind === "signal" ? withSignals : !unasked.has(entry) && positionOf(entry) <= position;
    return this.#entries.some((entry) => entry.number > position && isRival(entry));
  }
}
