// What a function that only waits is waiting for, how long it keeps its slot, and the report that then suspends it.
import type * as Api from "../../generated/api.js";
import { Key } from "../entries.js";
import { Call, Group, type Origin, type Wait } from "./calls.js";
import type { JournalCopy, Page } from "./journal_copy.js";
import type { Waits } from "./waits.js";

const LINGER_MS = 1000;
const SIGNAL_LINGER_MS = 250;

/** The calls whose results can end a wait. */
function deciding(waits: Waits, wait: Wait): Call[] {
  if (wait instanceof Call) return wait.isAdmitted ? [wait] : [];
  const left = waits.membersLeft(wait);
  if (!wait.isAll) return left.flatMap((member) => deciding(waits, member));
  // A group that needs all its members cannot end before the last one, so the others need not wake it. A cancel must
  // find a member that it can close, though.
  const last = left.findLast((member) => !member.isShielded) ?? left.at(-1);
  return last ? deciding(waits, last) : [];
}

/** The awaited entries, if nothing can happen before all of them have closed. */
function allNeeded(waits: Waits, roots: readonly Wait[], others: readonly Key[]): readonly Key[] | undefined {
  const [only] = roots;
  if (!only) return others.every(({ kind }) => kind === "call") ? others : undefined;
  if (others.length > 0 || roots.length > 1 || !(only instanceof Group && only.isAll)) return undefined;
  const left = waits.membersLeft(only);
  const keys = left.flatMap((member) => (member instanceof Call && !member.isSignal ? [member.key] : []));
  return keys.length === left.length ? keys : undefined;
}

/** The entries that would wake the function. With none, it is woken at once. */
export class Suspension {
  constructor(
    readonly keys: readonly Key[] = [],
    readonly needsAll = false,
    /** The signals for which only shielded code waits. */
    readonly shieldedSignals: readonly Key[] = [],
  ) {}

  /**
   * The suspension that awaits the `others`, and the entries that can end the `roots`. A signal's timeout counts only
   * if it was recorded.
   */
  static of(waits: Waits, journal: JournalCopy, roots: readonly Wait[], others: readonly Key[]): Suspension {
    const all = allNeeded(waits, roots, others);
    if (all) return new Suspension(all, true);
    const keys = new Map<string, Key>();
    const exposed = new Set<string>();
    for (const call of roots.flatMap((root) => deciding(waits, root))) {
      for (const key of waits.keysOf(call)) {
        if (key.kind !== "timeout" || journal.has(key)) keys.set(key.id, key);
        if (!call.isShielded) exposed.add(key.id);
      }
    }
    for (const key of others) keys.set(key.id, key);
    const shieldedSignals = [...keys.values()].filter(({ kind, id }) => kind === "signal" && !exposed.has(id));
    return new Suspension([...keys.values()], false, shieldedSignals);
  }

  /**
   * How long after `activeAt` to keep the slot before suspending. A wait for a signal keeps it longer if the function
   * takes requests, because a sender that has got a reply often asks again soon.
   */
  patienceMs(journal: JournalCopy, activeAt: number, hasRequests: boolean): number {
    if (this.keys.length === 0) return 0;
    const each = this.keys.map(({ kind, id }): number => {
      if (kind === "signal") return hasRequests ? LINGER_MS : SIGNAL_LINGER_MS;
      const dueAt = journal.due.get(id) ?? Number.POSITIVE_INFINITY;
      return kind === "call" || kind === "ask" || dueAt < activeAt + LINGER_MS ? LINGER_MS : 0;
    });
    return each.reduce((left, right) => (this.needsAll ? Math.min(left, right) : Math.max(left, right)));
  }

  report({ seenNumber, position }: Origin, hasDigests: boolean): Api.JournalSuspension {
    const awaited = this.keys.map((key) => key.toJSON());
    const suspended: Api.JournalSuspension = { awaited, needs_all: this.needsAll, seen_number: seenNumber };
    if (hasDigests) suspended.position = position;
    if (this.shieldedSignals.length > 0) suspended.shielded_signals = this.shieldedSignals.map((key) => key.toJSON());
    return suspended;
  }
}

/** A wait at which an entity can pause, because no code of a handler follows it before the next message. */
export interface PausePoint {
  readonly wait: Wait;
  /** Set if it is the wait for the record of a reply. The entity then only waits for a message with one of `names`. */
  readonly reply?: { readonly request: Key; readonly names: readonly string[] };
}

/** The suspension of an entity between two messages, after which the next attempt can continue the same function. */
export class Pause {
  #isDisturbed = false;

  /** `unconfirmed`: the entries whose records were still on their way. */
  constructor(private readonly unconfirmed: readonly Key[]) {}

  /** Notes that the function has acted while no attempt was running, so the next attempt must replay. */
  disturb(): void {
    this.#isDisturbed = true;
  }

  /** Whether the function can go on with these new entries. A cancel or a refused record needs a replay. */
  canEndWith({ entries = [], is_cancel_pending }: Page): boolean {
    if (this.#isDisturbed || is_cancel_pending || entries.some(({ outcome }) => outcome === "canceled")) return false;
    const closed = new Set(entries.filter(({ number }) => number).map((entry) => Key.of(entry).id));
    return this.unconfirmed.every(({ id }) => closed.has(id));
  }
}
