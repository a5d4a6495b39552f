import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { chromium, type Browser, type Page } from "playwright-core";

const findChromium = () => execFileSync(fileURLToPath(new URL("../../scripts/dev/setup/find-chromium", import.meta.url)), { encoding: "utf8" }).trim();

// Chromium calls its maker's services even with background networking off. With these options every name and address
// except 127.0.0.1 fails inside the browser, before any DNS query.
const loopbackOnly = ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server"];

export const launch = (): Promise<Browser> =>
  chromium.launch({ executablePath: findChromium(), args: ["--disable-background-networking", "--disable-component-update", "--disable-gpu", "--disable-sync", "--disable-quic", "--no-first-run", ...loopbackOnly] });

/** HIVE_PAGE names the output of `vite build`, which is then served in place of the page inside hived. */
async function serveBuild(page: Page, folder: string) {
  await page.route(
    (url) => !/^\/(api\/|metrics)/.test(url.pathname),
    (route) => route.fulfill({ path: join(folder, route.request().isNavigationRequest() ? "index.html" : new URL(route.request().url()).pathname) }),
  );
}

const desktop = { width: 1280, height: 900 };

/** A page that remembers what went wrong in it: errors of scripts, and what its own policy forbade. */
export async function open(browser: Browser, url: string, options: Parameters<Browser["newPage"]>[0] = {}): Promise<{ page: Page; faults: string[] }> {
  const page = await browser.newPage({ viewport: desktop, ...options });
  page.setDefaultTimeout(60_000); // after a slow response, a view waits 20 times as long before it reads again
  const faults: string[] = [];
  page.on("pageerror", (fault) => faults.push(String(fault)));
  page.on("console", (line) => {
    // A request that fails is told by the browser, too; what the page makes of it is looked at.
    if (line.type() === "error" && !line.text().startsWith("Failed to load resource")) faults.push(line.text());
  });
  if (process.env.HIVE_PAGE) await serveBuild(page, process.env.HIVE_PAGE);
  await page.goto(url);
  return { page, faults };
}

let shared: Awaited<ReturnType<typeof open>> | undefined;

/** Like `open`, but reuses the page of the previous call, because each new page starts a process.
 * A test that leaves a route, a listener or a token behind must close the page. */
export async function visit(browser: Browser, url: string, { viewport = desktop, colorScheme = "light" }: { viewport?: typeof desktop; colorScheme?: "light" | "dark" } = {}) {
  if (!shared || shared.page.isClosed()) shared = await open(browser, "about:blank");
  await Promise.all([shared.page.setViewportSize(viewport), shared.page.emulateMedia({ colorScheme })]);
  shared.faults.length = 0;
  await shared.page.goto(url);
  return shared;
}

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

/** What axe finds serious or critical. */
export async function findBarriers(page: Page): Promise<string[]> {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe);
  return page.evaluate(async () => {
    const { violations } = await (window as never as { axe: { run: (options: object) => Promise<{ violations: { id: string; impact: string; help: string; nodes: { html: string; failureSummary: string }[] }[] }> } }).axe.run({ resultTypes: ["violations"] });
    return violations.filter((one) => one.impact === "serious" || one.impact === "critical").map((one) => `${one.id}: ${one.help}: ${one.nodes[0].html} ${one.nodes[0].failureSummary}`);
  });
}
