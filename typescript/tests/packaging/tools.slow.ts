// Installs the package as users do, and checks it with outside tools. scripts/dev/packaging/test-node-tools runs this file.
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { sharedNode } from "../scene.js";
import { addNodeTypes, createProject, MAIN_OUTPUT, PACKAGE, run, STRICT } from "./project.js";

const { server } = await sharedNode();
const folder = mkdtempSync(join(tmpdir(), "hive-tools-"));
const repository = join(folder, "repository");
const tool = (name: string) => join(PACKAGE, "tests/packaging/tools/node_modules/.bin", name);

// A repository of the working tree's files, so that uncommitted changes count.
beforeAll(async () => {
  const filter = (path: string) => !["node_modules", "dist"].includes(basename(path));
  for (const name of [".gitignore", "LICENSE", "README.md", "package.json", "typescript"]) {
    cpSync(join(PACKAGE, "..", name), join(repository, name), { recursive: true, filter });
  }
  const git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.invalid"];
  for (const words of [["init"], ["add", "."], ["commit", "-m", "Test"]]) await run(repository, [...git, ...words]);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

async function pack(): Promise<string> {
  const source = join(repository, "typescript");
  await run(source, ["npm", "ci", "--ignore-scripts"]);
  return join(source, (await run(source, ["npm", "pack", "--silent"])).trim());
}

describe.each(["git", "tarball"])("installed from %s", (kind) => {
  const project = join(folder, kind);
  const installed = join(project, "node_modules/hive-orchestration");

  beforeAll(async () => {
    const source = kind === "git" ? `git+${pathToFileURL(repository)}` : await pack();
    await run(createProject(project), ["npm", "install", "--no-audit", source], { NODE_ENV: "production" });
    addNodeTypes(project);
  });

  test("a worker and the command run", async () => {
    expect(await run(project, [process.execPath, "main.mjs"], { HIVE_URL: server.url })).toBe(MAIN_OUTPUT);
    const command = [join(project, "node_modules/.bin/hive-orchestration"), "rehearse", "tasks.cjs"];
    expect(await run(project, command, { HIVE_URL: server.url })).toContain("Checked 0 runs");
  });

  test("publint finds nothing", async () => {
    expect(await run(installed, [tool("publint"), "--strict", "--pack", "false"])).not.toMatch(/Errors|Warnings/);
  });

  test("arethetypeswrong finds nothing", async () => {
    await run(project, ["tar", "-czf", "installed.tgz", "-C", "node_modules", "hive-orchestration"]);
    expect(await run(project, [tool("attw"), "installed.tgz"])).toContain("No problems found");
  });

  test.each([
    ["commonjs.jest.cjs", "", 2],
    ["module.jest.mjs", "--experimental-vm-modules", 1],
  ])("Jest runs %s", async (file, flags, count) => {
    const config = { testRegex: file, testTimeout: 60_000, cacheDirectory: join(folder, "jest") };
    const command = [tool("jest"), "--runInBand", "--json", "--config", JSON.stringify(config)];
    expect(JSON.parse(await run(project, command, { NODE_OPTIONS: flags })).numPassedTests).toBe(count);
  });

  test.each([
    ["commonjs", "node10", "typed.ts"],
    ["node16", "node16", "typed.cts"],
    ["esnext", "bundler", "typed.mts"],
  ])("TypeScript 5 compiles with --module %s --moduleResolution %s", async (module, resolution, name) => {
    const file = `${resolution}.${name}`;
    cpSync(join(project, "typed.ts"), join(project, file));
    await run(project, [tool("tsc"), ...STRICT, "--module", module, "--moduleResolution", resolution, file]);
    expect(await run(project, [process.execPath, file.replace(/ts$/, "js")])).toBe("HELLO ADA\n");
  });
});
