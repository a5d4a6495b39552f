import { expect, test } from "vitest";
import { type ErrorCode, HiveError } from "../src/base/errors.js";
import type * as Api from "../src/generated/api.js";
import { Offer } from "../src/worker/offer.js";

const WHOLE = {
  name: "w",
  task_types: ["plain", "flow"],
  journal_level: 21,
  version: "v1",
  workflows: [{ type: "flow" }],
};

/** A node that refuses these fields. Its session is the spec that it has accepted. */
function node(code: ErrorCode, ...fields: (keyof typeof WHOLE)[]) {
  return async (spec: Api.OpenSessionRequest) => {
    const field = fields.find((name) => spec[name] !== undefined);
    if (field) throw new HiveError(code, "refused", { field });
    return spec as unknown as Api.Session;
  };
}

test.each([
  ["of release 1.1.0", node("invalid_argument", "journal_level", "version", "workflows"), undefined],
  ["in a cluster that is being upgraded", node("failed_precondition", "workflows", "version"), 21],
])("a node %s gets no workflows until the upgrade", async (_, open, journal_level) => {
  const warnings: string[] = [];
  const offer = new Offer(WHOLE, (text) => warnings.push(text));
  for (const _ of [1, 2])
    expect(await offer.register(open)).toEqual({ name: "w", task_types: ["plain"], journal_level });
  expect([await offer.upgrade(open), offer.isReduced]).toEqual([undefined, true]);
  expect(warnings).toEqual([expect.stringMatching(/no workflows .*: flow$/), expect.stringMatching(/version .*: v1$/)]);
  expect([await offer.upgrade(node("internal")), offer.isReduced]).toEqual([WHOLE, false]);
});

test("a worker with only workflows does not register for all types", async () => {
  const offer = new Offer({ ...WHOLE, task_types: ["flow"] }, () => {});
  await expect(offer.register(node("failed_precondition", "workflows"))).rejects.toMatchObject({ code: "unavailable" });
});

test("an invalid version is not dropped", async () => {
  const offer = new Offer(WHOLE, () => {});
  await expect(offer.register(node("invalid_argument", "version"))).rejects.toMatchObject({ field: "version" });
});

const GUARDED = { type: "shop.order", is_guarded: true };

test.each<ErrorCode>(["invalid_argument", "failed_precondition"])(
  "an app's workflows wait for the upgrade of a cluster that answers %s",
  async (code) => {
    const open = async (spec: Api.OpenSessionRequest) => {
      if (spec.workflows?.includes(GUARDED)) throw new HiveError(code, "refused", { field: "workflows[1].is_guarded" });
      return spec as unknown as Api.Session;
    };
    const warnings: string[] = [];
    const app = { ...WHOLE, task_types: [...WHOLE.task_types, "shop.order"], workflows: [...WHOLE.workflows, GUARDED] };
    const offer = new Offer(app, (text) => warnings.push(text));
    expect([await offer.register(open), await offer.upgrade(open), offer.isReduced]).toEqual([WHOLE, undefined, true]);
    expect(warnings).toEqual([expect.stringContaining("edition 2027 yet name=w: the worker takes no shop.order")]);
    expect([await offer.upgrade(node("internal")), offer.isReduced]).toEqual([app, false]);

    const alone = new Offer({ name: "w", task_types: ["shop.order"], workflows: [GUARDED] }, () => {});
    await expect(alone.register(open)).rejects.toMatchObject({ code: "unavailable", message: warnings[0] });
  },
);
