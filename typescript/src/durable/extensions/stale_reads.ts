// Notices reads of an object that was a part of an entity's state, and now has outdated content.
//
// Such an object may be a module's constant. So it is never updated, and has traps only until the promise callbacks of
// the current turn have run, when no other run's code can see them.

const KEYS_MAX = 100;

/** An outdated object or array, with the keys in which it differs from the state. */
export type StalePart = readonly [part: object, keys: readonly string[]];

const removals: (() => void)[] = [];

/** Whether `old` differs from `now`. Adds the objects that differ to `found`, except for the items of arrays. */
export function findStale(old: unknown, now: unknown, found?: StalePart[]): boolean {
  if (typeof old !== "object" || typeof now !== "object" || !old || !now) return old !== now;
  const inner = Array.isArray(old) ? undefined : found;
  const keys = Object.keys(old).filter((key) => findStale(Reflect.get(old, key), Reflect.get(now, key), inner));
  const added = Object.keys(now).filter((key) => !Object.hasOwn(old, key));
  if (keys.length + added.length > 0) found?.push([old, [...keys.slice(0, KEYS_MAX), ...added]]);
  return keys.length + added.length > 0;
}

export function removeTraps(): void {
  for (const remove of removals.splice(0)) remove();
}

/**
 * Calls `onRead` at the first read of an outdated key or of an array's method. Call this in a promise callback.
 *
 * Only a replaced prototype shows the read of a key that the object lacks.
 */
export function setTraps(parts: readonly StalePart[], onRead: () => void): void {
  removeTraps();
  let readCount = 0;
  const spring = () => {
    removeTraps();
    if (++readCount === 1) onRead();
  };
  for (const [part, keys] of parts) {
    for (const key of keys) if (Object.hasOwn(part, key)) trapOwn(part, key, spring);
    const isArray = Array.isArray(part);
    trapInherited(part, (key) => (isArray || keys.includes(key as string)) && spring());
  }
  process.nextTick(removeTraps);
}

function trapInherited(part: object, onKey: (key: PropertyKey) => unknown): void {
  const prototype = Object.getPrototypeOf(part);
  const trap = (read: (target: object, key: PropertyKey) => unknown) => (target: object, key: PropertyKey) => {
    onKey(key);
    return read(target, key) as boolean;
  };
  const traps = { get: trap((target, key) => Reflect.get(target, key, part)), has: trap(Reflect.has) };
  // The real prototype stays in the chain, so that `instanceof` holds.
  Reflect.setPrototypeOf(part, new Proxy(Object.create(prototype), traps));
  removals.push(() => Reflect.setPrototypeOf(part, prototype));
}

function trapOwn(part: object, key: string, spring: () => void): void {
  const own = Reflect.getOwnPropertyDescriptor(part, key);
  if (own && !own.writable) return;
  let kept = Reflect.get(part, key); // the trap stays if the handler seals or freezes the object
  const get = () => {
    spring();
    return kept;
  };
  const set = (value: unknown) => {
    removeTraps();
    if (Reflect.getOwnPropertyDescriptor(part, key)?.set === set) kept = value;
    else Reflect.set(part, key, value);
  };
  Reflect.defineProperty(part, key, { get, set, configurable: own?.configurable ?? true });
  if (own) removals.push(() => Object.hasOwn(part, key) && Reflect.defineProperty(part, key, own));
  else removals.push(() => Reflect.deleteProperty(part, key));
}
