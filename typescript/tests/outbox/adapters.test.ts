import { expect, test } from "vitest";
import { submit } from "../../src/outbox/tasks.js";

test.each([
  ["a query that was not executed", { sql: "INSERT", parameters: [] }],
  ["a bare list of rows", []],
  ["nothing", undefined],
])("submit refuses an ORM adapter that returns %s", async (_, result) => {
  await expect(submit({ query: async () => result as never }, "any")).rejects.toThrow("did not resolve with { rows }");
});
