// Uses the dashboard behind a login proxy, for scripts/dev/services/test-oauth2-proxy: tsx tests/behind_proxy.ts URL CALLER
import assert from "node:assert/strict";
import { launch, open } from "./browser";

const [url, caller] = process.argv.slice(2);
const browser = await launch();
try {
  const { page, faults } = await open(browser, `${url}/events?name=task.created`);
  const live = page.locator(".link", { hasText: "live" });
  await page.locator(".who", { hasText: caller }).waitFor();
  await live.waitFor();

  // A change from the page's origin, whose event arrives over the stream.
  const create = async () => (await fetch("api/v1/tasks", { method: "POST", body: '{"type": "proxied"}' })).status;
  assert.equal(await page.evaluate(create), 201);
  await page.getByText("proxied").waitFor();

  await page.context().clearCookies();
  await page.getByRole("link", { name: "Plans", exact: true }).click();
  await page.getByRole("button", { name: "Sign in again" }).click();
  await page.getByText("No plans yet.").waitFor();
  await live.waitFor();
  assert.deepEqual(faults, []);
} finally {
  await browser.close();
}
