import { execFile } from "node:child_process";
import { cpSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { temporaryFolder } from "./scene.js";

const SOURCE = fileURLToPath(new URL("..", import.meta.url));
const PROGRAM = `
import { type Api, Hive, setClient } from "hive-orchestration";
import { Server } from "hive-orchestration/testing";

await using server = await Server.start();
setClient(server.client);
await using app = new Hive("packed", { submitTimeout: "1m" });
const greet = app.workflow("greet", ({ name }: { name: string }, ctx) => ctx.step("greet", () => "hello " + name));
await app.start();
const handle = await greet.submit({ name: "Ada" });
const result: string = await handle.result();
const { status }: Api.Task = await handle.get();
const unfinished = await server.client.submit("nobody");
console.log(result, status.state, await unfinished.result({ timeout: 10 }).catch((error) => error.code));
// @ts-expect-error: the name must be a string
() => greet.submit({ name: 1 });
`;

async function run(cwd: string, program: string, ...words: string[]): Promise<string> {
  const failed = (error: Error & { stdout: string }) => Promise.reject(new Error(error.message + error.stdout));
  return (await promisify(execFile)(program, words, { cwd }).catch(failed)).stdout;
}

test("the packed package installs elsewhere, passes a strict type check, runs, and lets its process exit", async () => {
  const [copy, app] = [temporaryFolder(), temporaryFolder()];
  // Packing builds the package, which must not disturb the other tests.
  for (const name of ["../LICENSE", "README.md", "package.json", "tsconfig.json", "tsconfig.build.json", "src"]) {
    cpSync(join(SOURCE, name), join(copy, "typescript", name), { recursive: true });
  }
  symlinkSync(join(SOURCE, "node_modules"), join(copy, "typescript/node_modules"));
  const tarball = (await run(join(copy, "typescript"), "npm", "pack", "--silent", "--pack-destination", app)).trim();
  writeFileSync(join(app, "package.json"), '{"type": "module"}');
  writeFileSync(join(app, "app.ts"), PROGRAM);
  await run(app, "npm", "install", "--offline", "--no-audit", "--no-update-notifier", `./${tarball}`);
  expect(readdirSync(join(app, "node_modules/hive-orchestration"))).toEqual([
    "LICENSE",
    "README.md",
    "dist",
    "package.json",
  ]);
  const types = ["--types", "node", "--typeRoots", join(SOURCE, "node_modules/@types")];
  const language = ["--strict", "--module", "nodenext", "--target", "es2022", "--lib", "es2022"];
  await run(app, join(SOURCE, "node_modules/.bin/tsc"), ...types, ...language, "app.ts");
  expect(await run(app, process.execPath, "app.js")).toBe("hello Ada completed deadline_exceeded\n");
});
