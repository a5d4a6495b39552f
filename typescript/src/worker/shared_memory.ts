// The memory that a worker shares with its session thread. Unlike a message, it wakes no thread, and the session thread
// can read it while a handler blocks the worker's thread.

/** The most attempts that a node takes in one list. */
export const RUNNING_MAX = 4096;

/** The marks of held attempts. That of a running one is positive: its time to the run timeout at its start, in ms. */
export const [WAITING, ENDED, NO_TIMEOUT] = [0, -1, 2 ** 31 - 1];

const [SESSION, TURN, SEIZURES, HELD_COUNT, IS_HELD_CUT, CALL_PLACE, CALL_TYPE] = [0, 1, 2, 3, 4, 5, 6];
const [RESUMED, LEAVE, LOOKS, FIRST_MARK] = [7, 8, 9, 10];
const [NOBODY, CERTAIN, PRESUMED] = [0, 1, 2];
const [STAYING, LEAVING, LEFT] = [0, 1, 2];
const [VERSION, LENGTH] = [0, 1];
const TEXT_HEADER_BYTES = 8;
const ATTEMPT_BYTES_MAX = 64;
const ENDS_BYTES_MAX = 256 << 10;
const STEP_BYTES_MAX = 8 << 10;
export const HELD_ENDS_BYTES_MAX = 256 << 10;
/** The look that is under way, one that finds a held end, and one that finds it again. */
const LOOKS_PER_END = 3;
const LEAVE_MS = 10_000;

/** A text that the worker writes, and the session thread reads. */
class SharedText {
  readonly #numbers: Int32Array;
  readonly #bytes: Buffer;
  /** In bytes. Only the writer knows it. */
  length = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#numbers = new Int32Array(memory, 0, TEXT_HEADER_BYTES / 4);
    this.#bytes = Buffer.from(memory, TEXT_HEADER_BYTES);
  }

  /** Replaces all from `offset` on, with nothing if `text` is too long. `along` changes what goes with the text. */
  write(text: string, offset = 0, along?: () => void): void {
    Atomics.add(this.#numbers, VERSION, 1); // it is odd meanwhile
    const end = text ? offset + this.#bytes.write(text, offset) : offset;
    this.length = end > this.#bytes.length - 4 ? offset : end; // a character has up to four bytes
    this.#numbers[LENGTH] = this.length;
    along?.();
    Atomics.add(this.#numbers, VERSION, 1);
  }

  /** `along` reads what goes with the text. It is called again if the text has changed meanwhile. */
  read(along?: () => void): string {
    for (;;) {
      const version = Atomics.load(this.#numbers, VERSION);
      const text = this.#bytes.toString("utf8", 0, Atomics.load(this.#numbers, LENGTH));
      along?.();
      if ((version & 1) === 0 && Atomics.add(this.#numbers, VERSION, 0) === version) return text;
    }
  }
}

function newMemory() {
  const text = (bytes: number) => new SharedArrayBuffer(TEXT_HEADER_BYTES + bytes);
  return {
    numbers: new SharedArrayBuffer(4 * (FIRST_MARK + RUNNING_MAX)),
    heard: new SharedArrayBuffer(8),
    held: text(RUNNING_MAX * ATTEMPT_BYTES_MAX),
    ends: [text(ENDS_BYTES_MAX), text(ENDS_BYTES_MAX)],
    step: text(STEP_BYTES_MAX),
    resumed: text(STEP_BYTES_MAX),
    heldEnds: text(HELD_ENDS_BYTES_MAX),
  };
}

export type Memory = ReturnType<typeof newMemory>;

/** The attempts that the worker holds, at one moment. */
export interface Held {
  /** A JSON list. */
  text: string;
  /** In the order of that list. */
  marks: number[];
  /** Whether the list was too long, and lacks some. */
  isCut: boolean;
}

export class Shared {
  /** The Blocker as JSON, while the worker is in the first, synchronous part of a step. */
  readonly step: SharedText;
  /** The held ends that the worker has not sent yet, each followed by a NUL. */
  readonly heldEnds: SharedText;
  /** When the worker last called {@link noteTurn}, by `performance.now()`. Only the worker knows it. */
  turnedAt = 0;
  readonly #resumed: SharedText;
  readonly #numbers: Int32Array;
  readonly #heard: BigInt64Array;
  readonly #held: SharedText;
  /** The ends that wait to be sent, and those on their way. The two change places in the worker. */
  readonly #ends: [SharedText, SharedText];

  constructor(readonly memory = newMemory()) {
    this.#numbers = new Int32Array(memory.numbers);
    this.#heard = new BigInt64Array(memory.heard);
    this.#held = new SharedText(memory.held);
    this.#ends = memory.ends.map((one) => new SharedText(one)) as [SharedText, SharedText];
    this.step = new SharedText(memory.step);
    this.heldEnds = new SharedText(memory.heldEnds);
    this.#resumed = new SharedText(memory.resumed);
  }

  /** The number of the open session, or 0. The session thread sets it. */
  get session(): number {
    return Atomics.load(this.#numbers, SESSION);
  }

  set session(number: number) {
    Atomics.store(this.#numbers, SESSION, number);
  }

  /** When the session thread sent its last request that the node has answered, by `clockNs`. */
  get heardNs(): bigint {
    return Atomics.load(this.#heard, 0);
  }

  set heardNs(ns: bigint) {
    Atomics.store(this.#heard, 0, ns);
  }

  /** A number that keeps changing while the worker's event loop turns, or calls one handler after another. */
  get turn(): number {
    return Atomics.load(this.#numbers, TURN);
  }

  noteTurn(): void {
    Atomics.add(this.#numbers, TURN, 1);
    this.turnedAt = performance.now();
  }

  /** The handler in whose first, synchronous part the worker is: its indexes in the held list and in `task_types`. */
  get call(): { place: number; type: number } | undefined {
    const place = Atomics.load(this.#numbers, CALL_PLACE) - 1;
    return place < 0 ? undefined : { place, type: Atomics.load(this.#numbers, CALL_TYPE) };
  }

  noteCall(place = -1, type = 0): void {
    this.#numbers[CALL_TYPE] = type;
    Atomics.store(this.#numbers, CALL_PLACE, place + 1);
  }

  /** The handler or step whose code runs after an `await`: its Blocker as JSON, and whether that is only presumed. */
  get resumed(): { text: string; isPresumed: boolean } | undefined {
    const [text, trust] = [this.#resumed.read(), Atomics.load(this.#numbers, RESUMED)];
    return text && trust !== NOBODY ? { text, isPresumed: trust === PRESUMED } : undefined;
  }

  /** Without `isPresumed`, no such code runs. Without `text`, the last one holds. */
  noteResumed(isPresumed?: boolean, text?: string): void {
    if (text) this.#resumed.write(text);
    this.#numbers[RESUMED] = isPresumed === undefined ? NOBODY : isPresumed ? PRESUMED : CERTAIN;
  }

  // The end of the process. The worker's thread stands still while the session thread gives up the attempts, so that
  // none of their code runs once another worker can have them.

  beginLeaving(): void {
    Atomics.compareExchange(this.#numbers, LEAVE, STAYING, LEAVING);
  }

  endLeaving(): void {
    Atomics.store(this.#numbers, LEAVE, LEFT);
    Atomics.notify(this.#numbers, LEAVE);
  }

  /** Blocks while the session thread is leaving. */
  awaitLeaving(): void {
    Atomics.wait(this.#numbers, LEAVE, LEAVING, LEAVE_MS);
  }

  // The held attempts

  /** The JSON list of the attempts that the worker holds. */
  get held(): string {
    return this.#held.read() || "[]";
  }

  readHeld(): Held {
    const held = { marks: [] as number[], isCut: false };
    const text = this.#held.read(() => {
      held.isCut = Atomics.load(this.#numbers, IS_HELD_CUT) === 1;
      held.marks = Array.from({ length: this.heldCount }, (_, place) =>
        Atomics.load(this.#numbers, FIRST_MARK + place),
      );
    });
    return { ...held, text: text || "[]" };
  }

  setHeld({ text, marks, isCut }: Held): void {
    this.#held.write(text, 0, () => {
      this.#numbers.set(marks, FIRST_MARK);
      this.#numbers[HELD_COUNT] = marks.length;
      this.#numbers[IS_HELD_CUT] = Number(isCut);
    });
  }

  /** Appends a JSON list of `count` waiting attempts. Neither list may be empty. */
  addHeld(text: string, count: number): void {
    const first = FIRST_MARK + this.heldCount;
    this.#held.write(`,${text.slice(1)}`, this.#held.length - 1, () => {
      this.#numbers.fill(WAITING, first, first + count);
      Atomics.add(this.#numbers, HELD_COUNT, count);
    });
  }

  get heldCount(): number {
    return Atomics.load(this.#numbers, HELD_COUNT);
  }

  mark(place: number, mark: number): void {
    Atomics.store(this.#numbers, FIRST_MARK + place, mark);
  }

  // The claim that decides between starting and returning. The worker marks an attempt, and starts it only if the
  // waiting ones are not seized after that. The session thread seizes them, and only then reads the marks. So at most
  // one of the two gets an attempt.

  get isSeized(): boolean {
    return Atomics.load(this.#numbers, SEIZURES) > 0;
  }

  seize(): void {
    Atomics.add(this.#numbers, SEIZURES, 1);
  }

  /** Ends one seizure. If the session thread has taken attempts, the worker calls this once it knows which. */
  endSeizure(): void {
    Atomics.sub(this.#numbers, SEIZURES, 1);
  }

  /** Makes the session thread go on looking at {@link heldEnds}. False if it has stopped, and needs a message. */
  askForLooks(): boolean {
    return Atomics.exchange(this.#numbers, LOOKS, LOOKS_PER_END) > 0;
  }

  /** Counts a look, and returns whether another is wanted. */
  countLook(): boolean {
    return Atomics.sub(this.#numbers, LOOKS, 1) > 1;
  }

  // Copies of the last reports of ended attempts, as far as they fit, until the node has them

  /** Takes the JSON of an end, and of its attempt's unanswered reports. It keeps all of them, or none. */
  addEnd(end: string, earlier?: string[]): void {
    this.#ends[0].write(earlier ? [...earlier, end, ""].join("\0") : `${end}\0`, this.#ends[0].length);
  }

  /** Call when the waiting reports go out. */
  noteSending(): void {
    if (this.#ends[1].length === 0) this.#ends.reverse();
  }

  /** Call when the node has answered them. */
  noteSent(): void {
    this.#ends[1].write("");
  }

  readEnds(): string[] {
    return [this.heldEnds, ...this.#ends].flatMap((some) => some.read().split("\0").slice(0, -1));
  }
}
