// The application in examples/node/contacts. Its test is here because this suite has the browser.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, symlinkSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { REPOSITORY, startPostgres } from "../../typescript/tests/outbox/postgres";
import { launch, open } from "./browser";

const PACKAGE = join(REPOSITORY, "typescript");
const PATIENCE = { timeout: 60_000 };

/** Copies the application, and links its dependencies as `npm install` would. */
function install(folder: string): void {
  const filter = (path: string) => basename(path) !== "node_modules";
  cpSync(join(REPOSITORY, "examples/node/contacts"), folder, { recursive: true, filter });
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(PACKAGE, join(folder, "node_modules/hive-orchestration"));
  for (const name of ["pg", "tsx", "@types"]) {
    symlinkSync(join(PACKAGE, "node_modules", name), join(folder, "node_modules", name));
  }
}

async function succeeds(child: ChildProcess): Promise<void> {
  expect(await once(child, "exit")).toEqual([0, null]);
}

test("the Node application imports an upload, shows its progress, and deletes it later", async () => {
  const node = await createRequire(join(PACKAGE, "package.json"))("hive-orchestration/testing").Server.start();
  onTestFinished(() => node.close());
  const { url, pool, close } = await startPostgres();
  onTestFinished(close);
  const cwd = join(node.folder, "contacts");
  install(cwd);
  await succeeds(spawn(join(PACKAGE, "node_modules/.bin/tsc"), { cwd, stdio: "inherit" }));
  const start = (file: string) => {
    const env = { PATH: process.env.PATH, DATABASE_URL: url, HIVE_URL: node.url, PORT: "0" };
    const child = spawn(process.execPath, ["--import", "tsx", file], {
      cwd,
      env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    onTestFinished(() => void child.kill("SIGKILL"));
    return child;
  };
  await succeeds(start("setup.ts"));
  await node.kill();
  const [address] = await once(createInterface(start("server.ts").stdout), "line");
  const browser = await launch();
  onTestFinished(() => browser.close());
  const { page, faults } = await open(browser, address);
  const shows = (text: string) => expect.poll(() => page.getByRole("status").textContent(), PATIENCE).toContain(text);
  const upload = async (content: string) => {
    await page.setInputFiles("input", { name: "list.txt", mimeType: "text/plain", buffer: Buffer.from(content) });
    await page.click("button[type=submit]");
  };

  // The outbox takes the upload while the node is down.
  await upload(Array.from({ length: 200 }, (_, index) => `user${100 + index}@example.org\n`).join(""));
  await shows("Saved, and waiting to start");

  // An uncommitted contact holds the import at its second batch.
  const blocker = await pool.connect();
  await blocker.query("BEGIN; INSERT INTO contacts VALUES ('user250@example.org')");
  const worker = start("worker.ts");
  try {
    await node.restart();
    await shows("100 of 200 addresses");
    expect(await page.getAttribute("progress", "value")).toBe("0.5");
    await page.reload();
  } finally {
    blocker.release(true);
  }
  await shows("Imported addresses: 200");
  expect((await pool.query("SELECT FROM contacts")).rowCount).toBe(200);

  await upload("\0");
  await shows("The file is not UTF-8 text.");
  await upload("<b>nobody</b>");
  await shows("Not an email address: <b>nobody</b>");

  await pool.query("UPDATE uploads SET created_at = now() - interval '8 days' WHERE content LIKE 'user%'");
  expect((await node.client.getSchedule("delete-old-uploads")).schedule.spec.every_ms).toBe(3_600_000);
  await node.client.triggerSchedule("delete-old-uploads");
  const uploads = async () => (await pool.query("SELECT content FROM uploads")).rows;
  await expect.poll(uploads, PATIENCE).toEqual([{ content: "<b>nobody</b>" }]);

  worker.kill("SIGTERM");
  await succeeds(worker);
  expect(faults).toEqual([]);
}, 240_000);
