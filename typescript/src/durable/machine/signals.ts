// Which signals a function has taken.
import { type Entry, Key } from "../entries.js";
import type { Call } from "./calls.js";

/**
 * The signals that an unfinished batch has collected. The node is not told that they are taken. So they move to a
 * successor if the batch never ends, and a batch that is cut short can give them back.
 */
export class Claim {
  /** How many signals of the name were taken before the held ones. */
  takenBefore = 0;
  held = 0;
  /** Signals that cannot be given back, because another wait has taken a later one. */
  stranded = 0;

  constructor(readonly name: string) {}

  /** What to log if the batch does not return. */
  get loss(): string | undefined {
    const why = `the batch ${this.name} was cut short after another wait had taken a later signal`;
    return this.stranded > 0 ? `${why}, so its signals are dropped: ${this.stranded}` : undefined;
  }
}

/** How a batch has ended. One that is `canceled` later ends a second time, as `thrown`. */
export type BatchEnd = "returned" | "canceled" | "thrown";

function isSkipped(signal: Entry | undefined): boolean {
  return signal?.outcome === "canceled" || Boolean(signal?.is_rejected);
}

export function countByName(signals: readonly Entry[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { name } of signals.map(Key.of)) counts.set(name, (counts.get(name) ?? 0) + 1);
  return counts;
}

/** Tracks which signals the function has taken. Those of one name are taken in the order of their counts. */
export class Signals {
  readonly #taken = new Map<string, number>();
  /** The claim that holds signals of each name. */
  readonly #holders = new Map<string, Claim>();
  readonly #claims = new Map<Call, Claim>();
  readonly #collecting = new Set<Claim>();

  constructor(private readonly closed: ReadonlyMap<string, Entry>) {}

  get hasTaken(): boolean {
    return this.#taken.size > 0;
  }

  /** The count of the last delivered signal of this name. */
  taken(name: string): number {
    return this.#taken.get(name) ?? 0;
  }

  /** The signal that the next wait for this name takes. It may not have arrived. */
  next(name: string): Key {
    let signal = new Key("signal", name, this.taken(name) + 1);
    while (isSkipped(this.closed.get(signal.id))) signal = new Key("signal", name, signal.ordinal + 1);
    return signal;
  }

  /** Marks the signal as taken by `call`. If the call is part of a batch, the batch's claim holds the signal. */
  take({ name, ordinal }: Key, call: Call): void {
    const claim = this.#claims.get(call);
    const earlier = this.#holders.get(name);
    if (earlier && earlier !== claim) {
      earlier.stranded += earlier.held;
      this.#release(earlier);
    }
    if (claim && claim.held++ === 0) {
      claim.takenBefore = this.taken(name);
      this.#holders.set(name, claim);
    }
    this.#taken.set(name, ordinal);
  }

  /** Marks a signal that did not fit its schema as not taken, or the node could no longer reject it. */
  noteMisfit({ name, ordinal }: Key): void {
    this.#taken.set(name, Math.min(this.taken(name), ordinal - 1));
  }

  /** Makes the call a part of the claim's batch. The claim then holds any signal that the call takes. */
  claim(call: Call, claim: Claim): void {
    this.#claims.set(call, claim);
    this.#collecting.add(claim);
  }

  claimOf(call: Call): Claim | undefined {
    return this.#claims.get(call);
  }

  /** Ends the claim of a batch that is over. The signals that it still holds are taken for good. */
  keep(claim: Claim): void {
    this.#release(claim);
    this.#collecting.delete(claim);
  }

  /** Marks the signals that the claim holds as not taken. */
  untake(claim: Claim): void {
    this.#release(claim);
    if (claim.takenBefore > 0) this.#taken.set(claim.name, claim.takenBefore);
    else this.#taken.delete(claim.name);
  }

  /** The counts of the taken signals by name, without those that a batch may still give back. */
  kept(): [string, number][] {
    return [...this.#taken].map(([name, count]) => [name, this.#holders.get(name)?.takenBefore ?? count]);
  }

  /** The signals that have arrived, and were not delivered. */
  untaken(): Entry[] {
    return [...this.closed.values()].filter((entry) => {
      const { kind, name = "", count = 0 } = entry.key;
      return kind === "signal" && count > this.taken(name) && !isSkipped(entry);
    });
  }

  /**
   * The untaken signals that are lost at the function's end. A signal that was sent with a task to start goes to a
   * successor instead, unless it has created this task, and the task has neither taken a signal nor restarted.
   */
  dropped(hasRestarted: boolean): Entry[] {
    const hasTakenNone = !this.hasTaken && !hasRestarted;
    return this.untaken().filter(({ origin }) => !origin?.has_start || (origin.is_initial && hasTakenNone));
  }

  /** What to log of the batches that never end. */
  lossesOfBatches(): string[] {
    return [...this.#collecting].flatMap(({ loss }) => loss ?? []);
  }

  #release(claim: Claim): void {
    claim.held = 0;
    if (this.#holders.get(claim.name) === claim) this.#holders.delete(claim.name);
  }
}
