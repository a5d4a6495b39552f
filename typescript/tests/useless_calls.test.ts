// A call that can have no effect is refused.
import { expect, test } from "vitest";
import { task, workflow } from "./declared.js";
import { reaches, sharedNode, work } from "./scene.js";

await sharedNode();
const mail = task("mail", () => {});
const trial = workflow("trial", (_, ctx) => ctx.sleep("trial", "1h"));

test.each(["def*", "mail,default"])("the list or pattern %s is refused as a queue", async (queue) => {
  await expect(work([mail], { queues: [queue] })).rejects.toThrow("queues: cannot be a list or a pattern");
});

test("a useless signal or move is refused", async () => {
  await work([mail, trial]);
  const [delayed, run] = [await mail.submit(undefined, { delay: "1h" }), await trial.submit()];
  await reaches(run, "suspended");
  const refusal = (text: string) => ({ code: "failed_precondition", message: expect.stringContaining(text) });
  await expect(delayed.signal("stop")).rejects.toMatchObject(refusal("is not a workflow"));
  await expect(run.move({ delay: "0s" })).rejects.toMatchObject(refusal("cannot end a workflow's sleep"));
});
