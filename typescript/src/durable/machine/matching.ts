// Finds the journal entry of each call: by the digest of its arguments, and otherwise by its count.
import { digestOf } from "../digests.js";
import { type Entry, Key } from "../entries.js";
import type { Call, CallSpec } from "./calls.js";
import { type Finding, type FindingKind, findingOf } from "./findings.js";
import type { Policy } from "./policy.js";

export const ADVICE =
  "if the code has not changed, sort sets, read clocks inside steps, and do not change arguments inside steps";
const GUARD_ADVICE = "to add a call before a recorded one of the same name, rename it or guard it with ctx.changed";
const ACCEPT_ADVICE = 'to accept the difference, use onChange: "fail" until these runs have ended';
const OPEN_ADVICE =
  "the step has not ended, and may have had its effect under the same key, so keep its recorded arguments until then";
const PROMPT_ADVICE = "restore the prompt, or ask again under another name behind ctx.changed";
const ANSWER_ADVICE =
  "its sender may have that answer, so keep the earlier code for this run, or guard the change with ctx.changed";

/** The entries and calls of one kind and name. */
class Namesakes {
  readonly recorded = new Map<number, Entry>();
  readonly countsByDigest = new Map<string, number[]>();
  readonly taken = new Set<number>();
  /** How many calls had each fingerprint. */
  readonly equals = new Map<string, number>();
  calls = 0;
  deferred = 0;
  #lowestFree = 1;
  /** The counts of the entries other than markers, from the highest. */
  #unasked: number[] | undefined;

  get lowestFree(): number {
    while (this.recorded.has(this.#lowestFree) || this.taken.has(this.#lowestFree)) this.#lowestFree++;
    return this.#lowestFree;
  }

  get lowestUnasked(): number | undefined {
    this.#unasked ??= [...this.recorded]
      .flatMap(([count, entry]) => (entry.is_marker ? [] : [count]))
      .sort((left, right) => right - left);
    while (this.taken.has(this.#unasked.at(-1) ?? 0)) this.#unasked.pop();
    return this.#unasked.at(-1);
  }
}

interface Match {
  readonly call: Call;
  readonly namesakes: Namesakes;
  /** The call's own place among its namesakes. */
  readonly count: number;
  digest: string | undefined;
}

function describe({ key }: Call, count: number): string {
  return `the ${key.kind} ${new Key(key.kind, key.name, count)}`;
}

/**
 * Gives each call of one attempt its key.
 *
 * A call whose digest no entry has is deferred while entries of its name are unasked: a call that follows it may still
 * claim the entry at its count. {@link decide} settles it once the code has come to rest.
 */
export class Matcher {
  /** The admitted calls, in order. */
  readonly calls: Call[] = [];
  /** The entries that earlier attempts have asked for, and this one has not. */
  readonly unasked = new Set<Entry>();
  /** The keys of the unasked entries other than markers, by id. Code that skips one of them has diverged. */
  readonly unaskedWork = new Map<string, Key>();
  /** Whether the function has made any call other than a step. */
  hasWaits = false;
  readonly #names = new Map<string, Namesakes>();
  /** The entries that a rerun has copied. */
  readonly #copied: Key[] = [];
  readonly #deferred: Match[] = [];
  /** For each deferred child, the steps that signal it or read its id. They wait, as their digests cover its key. */
  readonly #followers = new Map<Call, Call[]>();
  readonly #decided: [Call, Key][] = [];

  constructor(
    private readonly policy: Policy,
    entries: readonly Entry[],
    private readonly onFinding: (finding: Finding) => void,
  ) {
    for (const entry of entries) if (entry.key?.kind !== "signal" && !entry.is_memo) this.#add(entry);
  }

  get hasDeferred(): boolean {
    return this.#deferred.length > 0;
  }

  /** Whether the next call with this spec would certainly find its entry, and so send nothing. */
  isRecorded({ kind, name, fingerprint }: CallSpec): boolean {
    const { calls, equals, countsByDigest, recorded, taken } = this.#namesakesOf({ kind, name });
    const hasDigest = fingerprint !== undefined && this.policy.hasDigests;
    const counts = hasDigest ? countsByDigest.get(digestOf(fingerprint, equals.get(fingerprint) ?? 0)) : [calls + 1];
    const entries = (counts ?? []).filter((count) => !taken.has(count)).map((count) => recorded.get(count));
    const hasTries = (entry?: Entry) => kind === "step" || (kind === "ask" && entry?.is_persistent);
    return entries.length > 0 && entries.every((entry) => (hasTries(entry) ? entry?.outcome : entry));
  }

  /** Counts the call, and gives it its key or defers it. */
  match(call: Call): void {
    const { child } = call.spec;
    this.calls.push(call);
    this.hasWaits ||= call.key.kind !== "step";
    if (child?.isDeferred) this.#followers.set(child, [...(this.#followers.get(child) ?? []), call]);
    else this.#byDigest(call);
    if (call.key.ordinal === 0) call.match(-this.calls.length);
  }

  /** Gives the deferred calls their keys. Returns each with the key that it had meanwhile. */
  decide(): [Call, Key][] {
    for (const match of this.#deferred) {
      match.namesakes.deferred--;
      this.#byCount(match);
      for (const follower of this.#followers.get(match.call) ?? []) this.#byDigest(follower);
    }
    this.#deferred.length = 0;
    this.#followers.clear();
    return this.#decided.splice(0);
  }

  #add(entry: Entry): void {
    const key = Key.of(entry);
    const { recorded, countsByDigest } = this.#namesakesOf(key);
    recorded.set(key.ordinal, entry);
    if (entry.digest) countsByDigest.set(entry.digest, [...(countsByDigest.get(entry.digest) ?? []), key.ordinal]);
    this.unasked.add(entry);
    if (!entry.is_marker) this.unaskedWork.set(key.id, key);
    if (entry.is_copied) this.#copied.push(key);
  }

  #namesakesOf({ kind, name }: Pick<Key, "kind" | "name">): Namesakes {
    const id = `${kind} ${name}`;
    let namesakes = this.#names.get(id);
    if (!namesakes) {
      namesakes = new Namesakes();
      this.#names.set(id, namesakes);
    }
    return namesakes;
  }

  #byDigest(call: Call): void {
    const { child, fingerprint: ofArguments } = call.spec;
    const namesakes = this.#namesakesOf(call.key);
    const match: Match = { call, namesakes, count: ++namesakes.calls, digest: undefined };
    if (ofArguments === undefined || !this.policy.hasDigests) {
      this.#give(match, match.count);
      return;
    }
    const fingerprint = child ? `${child.key.id} ${ofArguments}` : ofArguments;
    const earlier = namesakes.equals.get(fingerprint) ?? 0;
    namesakes.equals.set(fingerprint, earlier + 1);
    match.digest = digestOf(fingerprint, earlier);
    const counts = namesakes.countsByDigest.get(match.digest) ?? [];
    const free = counts.filter((count) => !namesakes.taken.has(count));
    if (free.length > 0) {
      this.#give(match, free.includes(match.count) ? match.count : (free[0] as number));
      return;
    }
    if (counts.length > 0) {
      const entry = describe(call, counts[0] as number);
      this.#find("swapped", `a call with other arguments has taken the result of ${entry}; ${GUARD_ADVICE}`);
    }
    if (call.isMarker || (namesakes.deferred === 0 && namesakes.lowestUnasked === undefined)) {
      this.#byCount(match);
    } else {
      namesakes.deferred++;
      this.#deferred.push(match);
    }
  }

  #byCount(match: Match): void {
    const { call, namesakes, count } = match;
    const entry = namesakes.recorded.get(count);
    if (!namesakes.taken.has(count) && (!entry || Boolean(entry.is_marker) === call.isMarker)) {
      if (entry?.digest && !call.isMarker) this.onFinding(mismatchOf(call, entry, this.policy));
      this.#give(match, count);
      return;
    }
    const unasked = call.isMarker ? undefined : namesakes.lowestUnasked;
    if (unasked !== undefined) {
      const other = describe(call, unasked);
      this.#find("ambiguous", `a call with new arguments may be new work, or may stand for ${other}; ${GUARD_ADVICE}`);
    }
    this.#give(match, unasked ?? namesakes.lowestFree);
  }

  #give({ call, namesakes, digest }: Match, count: number): void {
    if (call.isDeferred) this.#decided.push([call, call.key]);
    call.match(count, digest);
    namesakes.taken.add(count);
    const entry = namesakes.recorded.get(count);
    if (entry) {
      this.unasked.delete(entry);
      this.unaskedWork.delete(call.key.id);
      this.#comparePrompts(call, entry);
    }
    // A rerun may leave out an approval or a step about a child, and copy later entries. Those cannot be reached before
    // its result, and another answer may lead elsewhere.
    const isRepeatable = call.key.kind === "approval" || call.spec.child;
    if (isRepeatable && !entry?.is_copied) for (const { id } of this.#copied.splice(0)) this.unaskedWork.delete(id);
  }

  /** Reports an approval whose prompt has changed, because an answer holds only for the question that was shown. */
  #comparePrompts({ key, spec }: Call, { prompt = "", outcome = "completed" }: Entry): void {
    if (spec.prompt === undefined || spec.prompt === prompt || outcome !== "completed") return;
    const problem = `the approval ${key} was asked as '${prompt}', but the code now asks '${spec.prompt}'`;
    this.onFinding(findingOf("prompt", `${problem}; ${PROMPT_ADVICE}`));
  }

  #find(kind: FindingKind, message: string): void {
    this.onFinding(findingOf(kind, message));
  }
}

/** A bug, unless the workflow accepts changed arguments. The warning says which option would stop the run. */
function changedArguments(policy: Policy, message: string): Finding {
  if (!policy.acceptsChangedArguments) return findingOf("arguments", message);
  const advice = 'with onChange: "strict", which is the default, the run would stop here';
  return { kind: "arguments", message: `${message}; ${advice}`, isBug: false };
}

/** What to say of a call whose entry has another digest. */
function mismatchOf(call: Call, recorded: Entry, policy: Policy): Finding {
  const entry = describe(call, recorded.key.count);
  let advice = policy.acceptsChangedArguments ? ADVICE : `${ADVICE}; ${ACCEPT_ADVICE}`;
  if (call.key.kind === "step" && !recorded.number) advice = `${ADVICE}; ${OPEN_ADVICE}`;
  if (!call.spec.isAnswer) return changedArguments(policy, `${entry} was recorded with other arguments; ${advice}`);
  const [now, before] = call.spec.fingerprint === "rejection" ? ["rejects", "accepted"] : ["accepts", "rejected"];
  const problem = `the code now ${now} a request that it had ${before}, at ${entry}`;
  return changedArguments(policy, `${problem}; ${ANSWER_ADVICE}`);
}
