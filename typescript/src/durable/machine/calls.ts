// A function's journal calls, and groups of them. The driver makes and reads these objects; the machine changes them.
import type * as Api from "../../generated/api.js";
import { type Entry, Key, type Kind } from "../entries.js";

/** The number of a result that has no entry: that of an empty group or a dropped call. */
export const AT_ONCE = -1;

type BodyField = "step" | "wait" | "call" | "open" | "withdraw" | "send" | "reply" | "deliver";
export type RecordBody = Pick<Api.JournalRecord, BodyField>;
export type StepEnd = NonNullable<RecordBody["step"]>;

/** The body of a step whose function the driver runs. */
export const RUN: RecordBody = {};
/** The body of a marker, which records the answer of a guard, `ctx.changed`. */
export const MARK: RecordBody = {};

/** Where the function stood in its journal when it asked for something. */
export interface Origin {
  /** The highest number that it had received. */
  readonly seenNumber: number;
  /** The same, ignoring inserted entries. */
  readonly position: number;
}

const START: Origin = { seenNumber: 0, position: 0 };

/** Where a call is made in the function's code. Both lists end with the innermost. */
export interface Place {
  /** The ids of the shields around it, which are above 0. */
  readonly shields: readonly number[];
  readonly branches: readonly Branch[];
}

/** Why a call ends without an entry: the task's cancel, the function's end, its branch's cancel, or a restart. */
export type DropCause = "cancel" | "end" | "branch" | "restart";

export interface CallSpec {
  /** A wait for a signal has the kind of its timeout. */
  readonly kind: Kind;
  readonly name: string;
  /** The fields of its record, {@link RUN} or {@link MARK}. A wait for a signal without a timeout has none. */
  readonly body?: RecordBody;
  /** Identifies the arguments. Without it, the call is matched by its count. */
  readonly fingerprint?: string;
  /** The child whose id this step reads, or that it signals. */
  readonly child?: Call;
  /** The child outlives the task. */
  readonly isDetached?: boolean;
  /** It records the answer to a request. Its fingerprint then says only whether that is a rejection. */
  readonly isAnswer?: boolean;
  /** The node's answer to its record need not list the other entries that have closed. */
  readonly isQuiet?: boolean;
  /** A step that has only one try. */
  readonly isSingle?: boolean;
  /** An approval's question. */
  readonly prompt?: string;
}

/** A result that a function can wait for. */
export type Wait = Call | Group;

/** One step, sleep, approval, child or wait for a signal. */
export class Call {
  /** Identifies its entry. The ordinal is 0 unless the call was admitted, and negative while it is deferred. */
  key: Key;
  digest: string | undefined;
  /** The id of the innermost shield around the call; 0 for none. */
  shield = 0;
  origin = START;
  /** If the call is part of an undo: the highest number that the function had received before the undo's block. */
  undoAfter: number | undefined;
  /** In an entity: the branch of the handler that has made the call. Each message has its own branch. */
  message: Branch | undefined;
  /** Where the function stood when it canceled the call. Undefined if it has not. */
  withdrawnAt: Origin | undefined;
  /** The result's place in the journal; 0 until it has been delivered. */
  number = 0;
  /** The delivered result. It is the journal's own entry, which must not change. */
  entry: Entry | undefined;
  droppedBy: DropCause | undefined;
  /** Whether the program has shielded it, so that a failed sibling in `ctx.all` does not end it. */
  isCleanup = false;
  /** Whether this attempt ends its tries, because such a sibling has failed. */
  isGivenUp = false;
  /** For the driver: when the call was made, by its clock of promises, and after the result of which call. */
  madeAt = 0;
  cause: Call | undefined;

  constructor(readonly spec: CallSpec) {
    this.key = new Key(spec.kind, spec.name, 0);
  }

  /** How messages name a call that has no entry. */
  get title(): string {
    return `the ${this.isSignal ? "signal" : this.key.kind} ${this.key.name}`;
  }

  get isSignal(): boolean {
    return this.key.kind === "timeout";
  }

  get isMarker(): boolean {
    return this.spec.body === MARK;
  }

  /** Whether it is a step whose function the driver runs. */
  get runsCode(): boolean {
    return this.spec.body === RUN;
  }

  /** Whether the worker must try again while its entry is open. */
  get hasTries(): boolean {
    return this.runsCode || this.spec.body?.deliver !== undefined;
  }

  /** Whether it waits for a signal without a timeout. */
  get isEndless(): boolean {
    return this.spec.body === undefined;
  }

  /** Whether it is a step, or a child that ends with its parent. */
  get isOwnWork(): boolean {
    return this.key.kind === "step" || (this.key.kind === "call" && !this.spec.isDetached);
  }

  /** Whether its failure would be lost if nobody awaited it. */
  get needsJoin(): boolean {
    return (this.isOwnWork || this.key.kind === "ask") && !this.isMarker && !this.isWithdrawn;
  }

  get isAdmitted(): boolean {
    return this.key.ordinal !== 0;
  }

  /** Whether its entry is still to be chosen. */
  get isDeferred(): boolean {
    return this.key.ordinal < 0;
  }

  get isShielded(): boolean {
    return this.shield > 0;
  }

  get isWithdrawn(): boolean {
    return this.withdrawnAt !== undefined;
  }

  place({ shields, branches }: Place, origin: Origin): void {
    this.undoAfter = branches.find(({ traits }) => traits.undoAfter !== undefined)?.traits.undoAfter;
    this.message = branches.findLast(({ traits }) => traits.isMessage);
    this.shield = shields.at(-1) ?? 0;
    this.isCleanup = shields.length > (this.message ? 1 : 0); // every handler of an entity runs in one shield
    this.origin = origin;
  }

  /** Assigns the call to the entry with this ordinal. */
  match(ordinal: number, digest?: string): void {
    this.key = new Key(this.key.kind, this.key.name, ordinal);
    this.digest = digest;
  }

  withdraw(origin: Origin): void {
    this.withdrawnAt = origin;
  }

  settle(entry: Entry): void {
    this.entry = entry;
    this.number = entry.number;
  }

  drop(cause: DropCause): void {
    this.droppedBy = cause;
    this.number = AT_ONCE;
  }
}

/** All of several waits, or the first of them. */
export class Group {
  /** The number of the result that has ended the group; 0 until then. */
  number = 0;
  /** The member with that result. */
  winner: Wait | undefined;

  constructor(
    readonly members: readonly Wait[],
    readonly isAll: boolean,
    readonly isShielded: boolean = members.every((member) => member.isShielded),
  ) {}

  /** See {@link Call.madeAt}. It is that of the first call. */
  get madeAt(): number {
    return this.members.reduce((first, { madeAt }) => Math.min(first, madeAt), Number.POSITIVE_INFINITY);
  }

  settle(winner: Wait | undefined): void {
    this.winner = winner;
    this.number = winner?.number ?? AT_ONCE;
  }
}

/** Whether a cancel by code inside `shields` reaches a call whose innermost shield is `shield`. */
export function reaches(shields: readonly number[], shield: number): boolean {
  return shield === 0 || shields.includes(shield);
}

/** What holds for all calls of a branch. */
export interface BranchTraits {
  /** The branch's cancel leaves its detached children running. */
  readonly sparesDetached?: boolean;
  /** It handles one message of an entity. */
  readonly isMessage?: boolean;
  /** An undo may follow, which must not overtake the effects of its steps. */
  readonly isUndoable?: boolean;
  /** Its steps are retried without limit, unless they have one of their own. */
  readonly persists?: boolean;
  /** Its calls undo a block, which the function had entered after it received this number. */
  readonly undoAfter?: number;
}

/** Code whose calls can be canceled together, also those that it has yet to make. */
export class Branch {
  readonly calls: Call[] = [];
  /** For each cancel of the branch, the shields that the canceling code was in. */
  readonly #cancels = new Set<readonly number[]>();

  constructor(readonly traits: BranchTraits = {}) {}

  add(call: Call): void {
    this.calls.push(call);
  }

  /** Notes a cancel by code inside `shields`, so that later calls are refused. Returns the existing calls to cancel. */
  cancel(shields: readonly number[]): Call[] {
    this.#cancels.add(shields);
    return this.calls.filter(({ spec }) => !(spec.isDetached && this.traits.sparesDetached));
  }

  refuses(shield: number): boolean {
    return [...this.#cancels].some((shields) => reaches(shields, shield));
  }
}

/** Whether others than this worker may end the wait. */
export function needsNews(wait: Wait): boolean {
  return !(wait instanceof Call) || wait.key.kind !== "step";
}
