// Tasks are callable, but programs also use them as objects.
import { inspect } from "node:util";
import { type TaskFunction, type TaskRef, task } from "hive-orchestration";
import { expect, test, vi } from "vitest";

const define = () => task("double", { priority: 1 }, (value: number) => value * 2);

test("a task has only its fields, and takes a program's own", () => {
  const double = define();
  expect(Reflect.ownKeys(double).sort()).toEqual(["config", "handler", "options", "type"]);
  expect(["name" in double, "length" in double, double instanceof Function]).toEqual([false, false, false]);
  expect({ ...Object.assign(double, { name: "mine", length: 3 }) }).toMatchObject({ name: "mine", length: 3 });
});

test("a task converts to JSON and text as an object", async () => {
  expect(JSON.parse(JSON.stringify(define()))).toEqual({ type: "double", options: { priority: 1 }, config: {} });
  expect(String(define())).toBe("[object Object]");
  expect(inspect(define())).toContain("type: 'double'");
  expect(await task("type", (next: TaskRef) => next.type)(task("declared"))).toBe("declared");
});

test("a task can be subclassed and copied", async () => {
  const Base = define().constructor as new (...args: unknown[]) => TaskFunction<number, number>;
  class Owned extends Base {
    readonly #owner = "Ada";
    override readonly name = "mine";
    owner(): string {
      return this.#owner;
    }
  }
  const owned = new Owned("owned", {}, () => 1);
  expect([owned instanceof Owned, owned instanceof Base, owned.owner()]).toEqual([true, true, "Ada"]);
  expect(await owned.bind(undefined, 0)()).toBe(1);
  const copy: TaskRef<number, number> = { ...owned };
  expect(copy.handler).toBe(owned.handler);
});

test("a task's methods can be spied on and mocked automatically", async () => {
  const double = define();
  vi.spyOn(double, "run").mockResolvedValue(7);
  expect(await double.run(1)).toBe(7);
  expect(vi.isMockFunction(vi.mockObject({ double: define() }).double.submit)).toBe(true);
});
