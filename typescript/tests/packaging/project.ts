// A user's project, for the tests of the package's formats.
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

export const PACKAGE = fileURLToPath(new URL("../..", import.meta.url));
/** What app/main.mjs prints. */
export const MAIN_OUTPUT = "42 4 true TaskError true\n";

/** Resolves with the program's stdout. A failure has all its output. */
export async function run(cwd: string, [program = "", ...words]: string[], variables = {}): Promise<string> {
  const failed = (error: Error & { stdout: string }) => Promise.reject(new Error(error.message + error.stdout));
  const env = { ...process.env, NODE_PATH: "", ...variables };
  return (await promisify(execFile)(program, words, { cwd, env }).catch(failed)).stdout;
}

/** Copies app/ into a folder, as a CommonJS project without dependencies. */
export function createProject(folder: string): string {
  cpSync(join(PACKAGE, "tests/packaging/app"), folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), "{}");
  return folder;
}

/** Copies the built package into a project. Through a link, it would find its development dependencies. */
export function addPackage(project: string): string {
  for (const name of ["dist", "package.json"]) {
    cpSync(join(PACKAGE, name), join(project, "node_modules/hive-orchestration", name), { recursive: true });
  }
  return addNodeTypes(project);
}

export function addNodeTypes(project: string): string {
  mkdirSync(join(project, "node_modules/@types"));
  symlinkSync(join(PACKAGE, "node_modules/@types/node"), join(project, "node_modules/@types/node"));
  return project;
}

/** The arguments of tsc for a strict check, which includes the package's declarations. */
export const STRICT = ["--strict", "--declaration", "--target", "es2021", "--lib", "es2021", "--types", "node"];
