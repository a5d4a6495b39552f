// Keeps the object that was passed to `ctx.serve` current, so that a cleanup or another branch reads no old state.
// Nothing shows whether that object is a module's constant, so its second use is a bug, which also restores it.
import { invalid } from "../../base/errors.js";
import { parse } from "../../base/json.js";
import { stateText } from "./entity_state.js";
import { findStale, type StalePart } from "./stale_reads.js";

const COPY_ADVICE = "pass a new object, as in ctx.serve({ ...initial, ...input.state }, ...)";

interface Use {
  readonly attempt: WeakRef<object>;
  readonly firstText: string;
  isShared: boolean;
}

const uses = new WeakMap<object, Use>();

export class PassedState {
  /** False if this attempt has served the object before. */
  readonly isFirstUse: boolean;
  readonly #use: Use;
  /** The nested objects from before the first update, to which the program may still refer, and their JSON. */
  #first: { parts: object; text: string } | undefined;
  /** The JSON that the object was last given. */
  text: string;

  constructor(
    readonly value: object,
    attempt: object,
  ) {
    this.text = stateText(value);
    if (!Object.isExtensible(value)) {
      throw invalid("state", "is frozen or sealed, but ctx.serve updates it in place", COPY_ADVICE);
    }
    const earlier = uses.get(value);
    this.isFirstUse = !earlier;
    this.#use = earlier ?? { attempt: new WeakRef(attempt), firstText: this.text, isShared: false };
    uses.set(value, this.#use);
    if (this.#use.attempt.deref() !== attempt) {
      this.#use.isShared = true;
      refill(value, this.#use.firstText);
    }
    this.checkIsOwn();
    const nested = Object.entries(value).filter(([, part]) => typeof part === "object" && part !== null);
    const parts = Object.fromEntries(nested);
    if (nested.length > 0) this.#first = { parts, text: stateText(parts) };
  }

  /** The nested objects from before the first update whose content differs from the current state. */
  staleParts(): StalePart[] {
    const found: StalePart[] = [];
    for (const [key, part] of Object.entries(this.#first?.parts ?? {})) {
      findStale(part, Reflect.get(this.value, key) ?? {}, found);
    }
    return found;
  }

  /** True, once, if other code has changed a nested object that an update has replaced. */
  takeLostChange(): boolean {
    if (!this.#first || isUnchanged(this.#first.parts, this.#first.text)) return false;
    this.#first = undefined;
    return true;
  }

  /** Whether other code has changed the object since the last update. */
  get isChanged(): boolean {
    this.checkIsOwn();
    return stateText(this.value) !== this.text;
  }

  update(text: string): void {
    this.checkIsOwn();
    if (text === this.text) return;
    refill(this.value, text);
    this.text = stateText(this.value);
  }

  checkIsOwn(): void {
    if (!this.#use.isShared) return;
    throw invalid("state", "is shared with another run or replay, but ctx.serve updates it in place", COPY_ADVICE);
  }
}

function isUnchanged(parts: object, text: string): boolean {
  try {
    return stateText(parts) === text;
  } catch {
    return false; // they are no longer JSON
  }
}

/** Replaces an object's content with this JSON. It leaves the old nested objects alone, as they may be a constant's. */
function refill(target: object, text: string): void {
  const source = parse(text) as object;
  if (Array.isArray(source) !== Array.isArray(target)) {
    throw invalid("state", "has changed between an array and an object", "keep the type of a running entity's state");
  }
  if (Array.isArray(target)) target.length = 0;
  for (const key of Object.keys(target)) Reflect.deleteProperty(target, key);
  Object.defineProperties(target, Object.getOwnPropertyDescriptors(source)); // assigning __proto__ would add no key
}
