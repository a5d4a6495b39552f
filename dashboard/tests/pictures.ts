// Makes the pictures of docs/images/ out of a system that does what people do: npm run pictures [FOLDER]
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { launch, open } from "./browser";
import { fill } from "./example";
import { System, until } from "./node";

const work = "sleep 0.$(shuf -i 20-35 -n 1)";
const nightly = `name: nightly-import
description: Loads one day's orders into the warehouse.
params:
  day: {type: string, required: true}
  currency: EUR
  pause: 0.4
steps:
  - {name: orders, run: "${work}"}
  - {name: customers, run: "${work}"}
  - {name: rates, run: "${work}"}
  - {name: join, needs: [orders, customers], run: "sleep \${{ params.pause }}; ${work}"}
  - name: convert
    needs: [join, rates]
    retry: {max_attempts: 1}
    run: |
      echo "48211 rows read"; ${work}
      echo "converting prices to" \${{ params.currency }}
      test \${{ params.currency }} = EUR || { echo "no exchange rate for" \${{ params.currency }} >&2; exit 1; }
  - {name: load, needs: convert, run: "${work}"}
  - {name: notify, needs: load, run: "${work}"}
`;

const folder = resolve(process.argv[2] ?? "../docs/images");
mkdirSync(folder, { recursive: true });
const [system, browser] = await Promise.all([System.start(), launch()]);
try {
  await fill(system);
  await system.node.api("DELETE", "/schedules/heartbeat");
  await system.node.api("POST", "/definitions", { file: { name: "nightly.yaml", text: nightly } });
  // Rates and waits need some time to show a line.
  let failed = "";
  for (let run = 0; run < 36; ++run) {
    const isFailing = run === 11 || run === 33;
    const given = { day: `2027-03-${String(1 + (run % 28)).padStart(2, "0")}`, pause: run < 29 ? 0.4 : 1.1, currency: isFailing ? "XEU" : "EUR" };
    const { plan_id } = await system.node.api<{ plan_id: string }>("POST", "/definitions/nightly-import/runs", { arguments: given });
    if (isFailing) failed = plan_id;
    await new Promise((next) => setTimeout(next, 200 + 1_800 * Math.random()));
  }
  await until("the last run", async () => (await system.node.api<{ plans: object[] }>("GET", "/plans?state=running&name_contains=nightly")).plans.length === 0);
  const views: [string, string, string, number][] = [
    ["overview", "/", "Run p50", 1_060],
    ["grid", "/definitions/nightly-import", "Whole run", 720],
    ["plan", `/plans/${failed}?step=convert`, "rows read", 640],
  ];
  const { page } = await open(browser, system.node.http, { colorScheme: "light" });
  for (const [name, path, text, height] of views) {
    await page.setViewportSize({ width: 1280, height });
    await page.goto(system.node.http + path);
    await page.getByText(text).first().waitFor({ state: "attached" });
    await page.waitForTimeout(600);
    await page.screenshot({ path: `${folder}/${name}-light.png` });
  }
} finally {
  await browser.close();
  await system.stop();
}
