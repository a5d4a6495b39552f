import type { Page } from "playwright-core";
import { expect } from "vitest";
import { findBarriers } from "./browser";
import { until } from "./node";
import { isShort } from "./run_length";

/** Checks a page in the dark, on a phone and in the light. HIVE_SCREENSHOTS names a folder that gets a picture of each look.
 * The short run looks for barriers only in the main views, in pages.test.ts. */
export async function checkLooks(page: Page, name: string) {
  for (const [look, colorScheme, width] of [
    ["dark", "dark", 1280],
    ["phone", "light", 390],
    ["light", "light", 1280],
  ] as const) {
    if (isShort && look === "dark" && !process.env.HIVE_SCREENSHOTS) continue; // only the search for barriers sees colors
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    await until(`the tables of ${name} to fit, ${look}`, () =>
      page.evaluate(() => [...document.querySelectorAll(".table")].every((one) => one.scrollWidth <= one.clientWidth)),
    );
    if (process.env.HIVE_SCREENSHOTS)
      await page.screenshot({ path: `${process.env.HIVE_SCREENSHOTS}/${name}-${look}.png` });
    if (look === "phone")
      await until(`${name} to fit on a phone`, () =>
        page.evaluate((most) => document.documentElement.scrollWidth <= most, width),
      );
    else if (!isShort) expect(await findBarriers(page), `${name}, ${look}`).toEqual([]);
  }
}
