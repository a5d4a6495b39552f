// The quick checks of the package's formats. tools.slow.ts has those that need outside tools.
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { build } from "esbuild";
import * as main from "hive-orchestration";
import * as testing from "hive-orchestration/testing";
import { expect } from "vitest";
import { longTest, test } from "../run_length.js";
import { sharedNode, temporaryFolder } from "../scene.js";
import { addPackage, createProject, MAIN_OUTPUT, PACKAGE, run, STRICT } from "./project.js";

const { server } = await sharedNode();
const project = () => addPackage(createProject(temporaryFolder()));

test("import and require give the same objects", () => {
  const require = createRequire(import.meta.url);
  expect({ ...require("hive-orchestration") }).toEqual({ ...main });
  expect({ ...require("hive-orchestration/testing") }).toEqual({ ...testing });
});

test("a program that mixes both formats has one state, and needs no require(esm)", async () => {
  const flags = process.features.require_module ? ["--no-experimental-require-module"] : [];
  expect(await run(project(), [process.execPath, ...flags, "main.mjs"], { HIVE_URL: server.url })).toBe(MAIN_OUTPUT);
});

longTest.each([
  { format: "cjs", minify: false },
  { format: "esm", minify: false },
  { format: "cjs", minify: true, target: "es2021" },
  { format: "esm", minify: true },
  { format: "esm", conditions: ["custom"] as string[] },
  { format: "esm", conditions: [] as string[], banner: { js: "delete process.getBuiltinModule;" } },
] as const)("a worker runs from a bundle alone: %j", async (options) => {
  const folder = temporaryFolder();
  const outfile = join(folder, options.format === "esm" ? "app.mjs" : "app.cjs");
  const entryPoints = [join(project(), "main.mjs")];
  const { warnings } = await build({ ...options, entryPoints, outfile, bundle: true, platform: "node" });
  expect(warnings).toEqual([]);
  expect(await run(folder, [process.execPath, outfile], { HIVE_URL: server.url })).toBe(MAIN_OUTPUT);
});

longTest("both formats share their types under --module node16 and --target es2021", async () => {
  const folder = project();
  const mixed = `import type { Server } from "hive-orchestration/testing";
    import { clientOf } from "./typed.js";
    export const client = (server: Server) => clientOf(server);`;
  writeFileSync(join(folder, "mixed.mts"), mixed);
  await run(folder, [join(PACKAGE, "node_modules/.bin/tsc"), ...STRICT, "--module", "node16", "mixed.mts"]);
  expect(await run(folder, [process.execPath, "mixed.mjs"])).toBe("HELLO ADA\n");
});

test("the repository's package.json, for installs from git, describes the same package", () => {
  const root = readFileSync(join(PACKAGE, "../package.json"), "utf8").replaceAll("typescript/dist", "dist");
  const own = readFileSync(join(PACKAGE, "package.json"), "utf8");
  const ignored = { scripts: undefined, devDependencies: undefined, type: undefined };
  expect({ ...JSON.parse(root), ...ignored }).toEqual({ ...JSON.parse(own), ...ignored });
});
