// Follows whose code is running, with an async hook: each promise, timer or socket belongs to the handler or step whose
// code has created it. Such code may still do another task's work, as the loop of a shared queue does. So the owner is
// only presumed for code that descends from a callback, or from code that has left a promise that nobody awaits.
import { AsyncResource, executionAsyncId, executionAsyncResource } from "node:async_hooks";
import { enableHook } from "../durable/drivers/places.js";

/** One uninterrupted run of an owner's code. */
interface Slice<Owner> {
  /** Empty after the owner's end, which a shared socket or timer can outlive. */
  readonly of: { owner?: Owner };
  readonly isFromCallback?: boolean;
  /** The ids of the pending promises that it has created, and that nobody awaits. */
  loose?: Set<number>;
  /** Those of an earlier slice from which it descends. */
  readonly inherited?: Set<number>;
}

export class Owners<Owner> {
  isOn = false;
  readonly #key = Symbol("hive.slice");
  #hook: { disable(): void } | undefined;
  readonly #outer: (Slice<Owner> | undefined)[] = [];
  #slice: Slice<Owner> | undefined;
  /** The promise that has last been chained to a loose one. */
  #chained: { id: number; parent: number; from: Set<number> } | undefined;

  /** `onSwitch` gets the owner of the code that runs next, and whether that may be doing the work of another. */
  constructor(private readonly onSwitch: (owner: Owner | undefined, isPresumed: boolean) => void) {}

  /** Leaves `isOn` false in a runtime whose hooks miss promises. */
  turnOn(): void {
    this.#hook ??= enableHook({
      init: (id, type, parent, resource) => this.#onInit(id, type, parent, resource),
      before: () => this.#onBefore(executionAsyncResource()),
      after: () => this.leave(),
      promiseResolve: (id) => this.#onResolve(id),
    });
  }

  turnOff(): void {
    if (!this.isOn) return;
    this.#hook?.disable();
    this.#hook = undefined;
    this.isOn = false;
    this.#outer.length = 0;
    this.#switchTo(undefined);
  }

  /** Makes the code up to {@link leave}, and all that it starts, belong to `of.owner`. */
  enter(of: { owner?: Owner }): void {
    this.#outer.push(this.#slice);
    this.#slice = { of };
  }

  leave(): void {
    this.#switchTo(this.#outer.pop());
  }

  #switchTo(slice: Slice<Owner> | undefined): void {
    if (slice === this.#slice) return;
    this.#slice = slice;
    this.#chained = undefined;
    this.onSwitch(slice?.of.owner, Boolean(slice?.isFromCallback || slice?.inherited?.size));
  }

  #onBefore(resource: object): void {
    const from = (resource as Record<symbol, Slice<Owner> | undefined>)[this.#key];
    this.#outer.push(this.#slice);
    if (from === this.#slice) return;
    const isFromCallback = from?.isFromCallback || !(resource instanceof Promise || resource instanceof AsyncResource);
    const inherited = from?.inherited?.size ? from.inherited : from?.loose;
    this.#switchTo(from && { of: from.of, isFromCallback, inherited });
  }

  #onInit(id: number, type: string, parent: number, resource: object): void {
    this.isOn ||= type === "PROMISE";
    const slice = this.#slice;
    if (!slice?.of.owner) return;
    (resource as Record<symbol, unknown>)[this.#key] = slice;
    if (type !== "PROMISE") return;
    if (parent === executionAsyncId()) {
      slice.loose ??= new Set();
      slice.loose.add(id);
    } else {
      const from = this.#tie(parent);
      this.#chained = from && { id, parent, from };
    }
  }

  #onResolve(id: number): void {
    // To await a plain value, V8 resolves a promise whose parent is that of the async function, which stays loose.
    if (id === this.#chained?.id) this.#chained.from.add(this.#chained.parent);
    else this.#tie(id);
  }

  /** Removes a promise from the loose ones, and returns the set that had it. */
  #tie(id: number): Set<number> | undefined {
    const slice = this.#slice;
    if (slice?.loose?.delete(id)) return slice.loose;
    return slice?.inherited?.delete(id) ? slice.inherited : undefined;
  }
}
