import { expect, onTestFinished, test } from "vitest";
import { Outbox } from "../src/reports/outbox.js";
import { gate } from "./scene.js";

test("a large report holds up only the later reports of its own attempt", async () => {
  const uploaded = gate();
  const requests: string[] = [];
  const outbox = new Outbox(async (batch, isLarge) => {
    requests.push(`${isLarge ? "large" : "small"}: ${batch.map(({ text }) => text.trim()).join(" ")}`);
    if (isLarge) await uploaded.opened;
    return batch.map(() => ({}));
  });
  const running = outbox.run();
  onTestFinished(() => {
    outbox.close();
    return running;
  });
  const send = (owner: string, text: string) =>
    new Promise((onAnswer) => outbox.put({ owner, kind: "other", text, onAnswer }));

  await Promise.race([send("a", "a1"), send("a", "a2".padEnd(200_000))]);
  const later = send("a", "a3");
  await send("b", "b1");
  expect(requests).toEqual(["small: a1", "large: a2", "small: b1"]);
  uploaded.open();
  await later;
  await send("a", "a4");
  expect(requests.slice(3)).toEqual(["large: a3", "small: a4"]);
});
