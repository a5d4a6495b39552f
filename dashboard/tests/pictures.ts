// Makes the pictures of docs/images/ out of a system that does what people do: npm run pictures [FOLDER]
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { launch, open } from "./browser";
import { fill } from "./example";
import { System } from "./node";

const folder = resolve(process.argv[2] ?? "../docs/images");
mkdirSync(folder, { recursive: true });
const [system, browser] = await Promise.all([System.start(), launch()]);
try {
  const example = await fill(system);
  // Rates and waits need some time to show a line.
  const end = Date.now() + 40_000;
  while (Date.now() < end) {
    const steps = Array.from({ length: 20 }, (_, at) => ({ name: `part ${at}`, task: { type: "process", payload: { script: `sleep 0.${at % 9}` }, labels: { team: "shop" } } }));
    await system.node.api("POST", "/plans", { document: { name: "nightly import", steps } });
    await new Promise((next) => setTimeout(next, 1_500 + 1_500 * Math.random()));
  }
  const views: [string, string, string][] = [
    ["overview", "/", "Throughput"],
    ["plan", `/plans/${example.report}`, "is waiting for approval"],
  ];
  const { page } = await open(browser, system.node.http, { colorScheme: "light", viewport: { width: 1200, height: 760 } });
  for (const [name, path, text] of views) {
    await page.goto(system.node.http + path);
    await page.getByText(text).first().waitFor({ state: "attached" });
    await page.waitForTimeout(400);
    await page.screenshot({ path: `${folder}/${name}-light.png` });
  }
} finally {
  await browser.close();
  await system.stop();
}
