// Follows `Promise.race`, `any`, `all` and `allSettled` in a function's own code.
//
// They do not tell their members when they have ended, so they are wrapped. Steps and all other code of the process get
// the native behavior. No hook is needed, so this works in every runtime.
import { HiveError } from "../../base/errors.js";
import { batches } from "../api/handles.js";
import { beginningOf } from "../api/siblings.js";
import type { Race } from "../checks/races.js";
import { type Activity, backdate, currentScope } from "../drivers/places.js";
import type { Replayer } from "../drivers/replayer.js";
import { Group } from "../machine/calls.js";
import { Pending } from "./pending.js";

/** Whether one member's value or error ends a join. */
interface Kind {
  readonly endsAtValue: boolean;
  readonly endsAtError: boolean;
}

const KINDS: Record<string, Kind> = {
  race: { endsAtValue: true, endsAtError: true },
  any: { endsAtValue: true, endsAtError: false },
  all: { endsAtValue: false, endsAtError: true },
  allSettled: { endsAtValue: false, endsAtError: false },
};

const replayers = new WeakMap<Activity, Replayer>();
/** Whether the wrappers are installed. Undefined before the first try, and false if `Promise` is frozen. */
let isInstalled: boolean | undefined;

/** One call of `Promise.race`, `any`, `all` or `allSettled`. */
class Join {
  /** Each tells one unfinished member that the join has ended without it. */
  readonly #releases = new Set<() => void>();
  readonly #race: Race | undefined;
  readonly members: unknown[] = [];
  /** The members that are no journal calls, and that the join has ended without. */
  readonly #losers: Promise<unknown>[] = [];

  constructor(
    private readonly replayer: Replayer,
    private readonly kind: Kind,
  ) {
    this.#race = kind.endsAtValue ? replayer.races.beginRace() : undefined;
  }

  /** The promises to pass to the native function, which also handles an error of the iteration. */
  *promisesOf(members: Iterable<unknown>): Generator<Promise<unknown>> {
    for (const member of members) yield this.#add(member);
  }

  #add(member: unknown): Promise<unknown> {
    const { replayer, kind } = this;
    this.members.push(member);
    // In a journal that began outside an app, a losing call has taken its signal.
    const unwatchesLosers = kind.endsAtValue && replayer.link.policy.isGuarded;
    if (unwatchesLosers && member instanceof Pending && member.replayer === replayer) {
      const group = new Group([member.wait], false); // other code may await the call too
      replayer.races.noteRead(member.wait);
      return this.#follow(new Pending(replayer, group, () => member.receive()).then(), () => replayer.unwatch(group));
    }
    if (!kind.endsAtValue) batches.get(member as object)?.noteAwaited();
    const promise = Promise.resolve(member);
    replayer.races.noteMember(promise);
    return this.#follow(promise, () => this.#losers.push(promise));
  }

  #follow(promise: Promise<unknown>, release: () => void): Promise<unknown> {
    this.#releases.add(release);
    promise.then(
      () => this.#noteEnd(release, this.kind.endsAtValue),
      () => this.#noteEnd(release, this.kind.endsAtError),
    );
    return promise;
  }

  #noteEnd(own: () => void, endsJoin: boolean): void {
    if (!this.#releases.delete(own)) return;
    this.replayer.races.noteJoined();
    if (!endsJoin) return;
    for (const release of this.#releases) release();
    this.#releases.clear();
    this.replayer.races.endJoin(this.#losers, this.#race);
  }
}

function wrap(name: string, kind: Kind): boolean {
  const apply = (native: () => object, self: unknown, [members]: [Iterable<unknown>]) => {
    const scope = currentScope();
    const replayer = self === Promise && scope?.activity.isFollowed && !scope.step && replayers.get(scope.activity);
    if (!replayer) return Reflect.apply(native, self, [members]);
    const join = new Join(replayer, kind);
    return backdate(Reflect.apply(native, self, [join.promisesOf(members)]), beginningOf(join.members));
  };
  return Reflect.set(Promise, name, new Proxy(Reflect.get(Promise, name), { apply }));
}

/** Wraps the four joins of `Promise`, once in a process. Throws if that is impossible. */
export function wrapJoins(): void {
  isInstalled ??= Object.entries(KINDS).every(([name, kind]) => wrap(name, kind));
  if (isInstalled) return;
  const message = "an app's workflows must wrap Promise.race, any, all and allSettled, but Promise is frozen";
  const nextStep = "run them without --frozen-intrinsics, and do not freeze Promise before the worker has started";
  throw new HiveError("failed_precondition", message, { nextStep });
}

/** Follows the joins of this attempt from now on. */
export function followJoins(replayer: Replayer): void {
  wrapJoins();
  replayers.set(replayer.link.activity, replayer);
}
