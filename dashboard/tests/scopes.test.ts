import { expect, onTestFinished, test } from "vitest";
import { findBarriers, launch, open } from "./browser";
import { System, until } from "./node";

test("a caller with a scope sees its own work, live, and nothing that it may not read", async () => {
  const [browser, system] = await Promise.all([launch(), System.start()]);
  onTestFinished(async () => void (await Promise.all([browser.close(), system.stop()])));
  const { node } = system;
  const tokenOf = async (role: string) =>
    (await node.api<{ secret: string }>("POST", "/tokens", { name: role, role, task_types: ["shop.*"] })).secret;
  const [submitter, worker] = [await tokenOf("submitter"), await tokenOf("worker")];
  const post = async (path: string, body: object, token = submitter) => {
    const response = await fetch(`${node.http}/api/v1${path}`, {
      method: "POST",
      headers: { Authorization: `Bearer ${token}` },
      body: JSON.stringify(body),
    });
    expect(response.ok, await response.clone().text()).toBe(true);
    return response.json();
  };
  const file = { file: { text: "{name: packing, steps: [{name: pack, type: shop.pack}]}" } };
  await node.api("POST", "/tasks", { type: "mail.send", title: "Secret" });
  const foreign = await node.api<{ plan_id: string }>("POST", "/plan_files", file);
  const [step] = (await node.api<{ tasks: { id: string }[] }>("GET", `/tasks?plan_id=${foreign.plan_id}`)).tasks;
  await post("/plan_files", file);
  await post("/schedules", { spec: { name: "nightly", cron: ["0 3 29 2 *"], task: { type: "shop.clean" } } });

  const { page, faults } = await open(browser, `${node.http}/icon.svg`);
  await page.evaluate((token) => sessionStorage.setItem("hive-token", token), submitter);
  const refused: string[] = [];
  page.on("response", (one) => void (one.status() === 403 && refused.push(one.url())));
  const visit = (name: string) => page.getByRole("navigation").getByRole("link", { name }).click();
  await page.goto(node.http);
  await page.getByText("You see only your scope: type shop.* in any queue.").waitFor();
  await page.getByRole("heading", { name: "Tasks" }).waitFor();
  expect(await page.getByRole("navigation").getByRole("link").allTextContents()).toEqual([
    "Tasks",
    "Plans",
    "Schedules",
    "Events",
  ]);
  await post("/tasks", { type: "shop.total", title: "Later" });
  await page.getByRole("link", { name: "Later" }).waitFor();
  expect(await page.getByText("Secret").count()).toBe(0);
  expect(await findBarriers(page)).toEqual([]);
  await page.getByRole("link", { name: "Later" }).click();
  await page.getByLabel("Explanation").waitFor();
  await page.locator(".facts").getByRole("link", { name: "shop.total" }).click();
  await page.getByText("they need a login without a scope").waitFor();
  await page.getByText("No stored task has failed an attempt in this period.").waitFor();
  await page.getByText("No stored task has finished in this period.").waitFor();
  await visit("Plans");
  await page.getByRole("link", { name: "packing" }).click();
  await page.getByText("· scope: type shop.* in any queue").waitFor();
  await visit("Schedules");
  await page.getByRole("link", { name: "nightly" }).click();
  await page.locator(".facts").getByText("type shop.* in any queue").waitFor();
  await visit("Events");
  await page.getByText("shop.total").first().waitFor();
  expect(await page.getByText("mail.send").count()).toBe(0);
  await page.goto(`${node.http}/search?q=total`);
  await page.getByRole("link", { name: "Later" }).waitFor();
  await until("the link is live", () => page.locator(".link.live").count());
  expect(refused).toEqual([]);

  await page.goto(`${node.http}/plans/${foreign.plan_id}?step=${step.id}`);
  await page.waitForURL(`${node.http}/tasks/${step.id}`);
  await page.goto(`${node.http}/workers`);
  await page.getByText("You are not allowed to see this page.").waitFor();

  const registered = await post("/workers", { name: "packer" }, worker);
  await page.evaluate(() => sessionStorage.clear());
  await page.goto(`${node.http}/workers?open=${registered.worker.id}`);
  await page.getByText("type shop.* in any queue (token worker)").waitFor();
  expect(faults).toEqual([]);
});
