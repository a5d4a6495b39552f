// Finds the reads of `ctx.stepKey` that may have given another step's key. A queue may call one step's callback in the
// async context of another, and nothing shows whose callback it is.

const ADVICE = "a queued callback can get a wrong key, so read the key once, at the start of the step's function";

/** One try of a step. */
interface Reader {
  readonly name: string;
  readonly isRunning: boolean;
}

/** The reads of one attempt, which gets at most one warning. */
export class KeyReads {
  readonly #readers = new WeakSet<Reader>();
  /** The latest read of a key that had been read before. Each has an object of its own. */
  #repeat: { name: string } | undefined;
  #hasWarned = false;

  constructor(private readonly warn: (message: string) => void) {}

  /** The key is read in the context of this try. */
  note(step: Reader, { isOfThisAttempt }: { isOfThisAttempt: boolean }): void {
    if (!isOfThisAttempt) this.#warnOnce(`${step.name}, which belongs to another attempt`);
    else if (!step.isRunning) this.#warnOnce(`${step.name}, which has ended`);
    else if (this.#readers.has(step)) this.#repeat = { name: step.name };
    else this.#readers.add(step);
  }

  /** A try begins. Call the result if it returns, to check whether it may have used the key of another. */
  follow(step: Reader): () => void {
    const before = this.#repeat;
    return () => {
      if (this.#repeat === before || this.#readers.has(step)) return;
      this.#warnOnce(`${this.#repeat?.name} more than once, and never in that of ${step.name}, which ran meanwhile`);
    };
  }

  #warnOnce(step: string): void {
    if (!this.#hasWarned) this.warn(`ctx.stepKey is read in the context of the step ${step}; ${ADVICE}`);
    this.#hasWarned = true;
  }
}
