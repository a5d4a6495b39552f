// Builds dist/. Run it with `npm run build`, which puts tsc on the PATH.
//
//   commonjs/   the code that Node.js runs, and the only type declarations
//   *.js        ES modules that re-export commonjs/, so that `import` and `require` share all state and classes
//   bundlers/   the same code as ES modules, because an ESM bundle cannot `require` the modules of Node.js.
//               Bundlers select it with the export condition "module", for both `import` and `require`.
import { spawnSync } from "node:child_process";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";

const ENTRIES = ["index", "testing"];
const COMMAND = join("src", "command.ts");
const SESSION_THREAD = join("src", "worker", "session_thread.ts");
const FOR_NODE = { platform: "node", target: "node20", outbase: "src", logLevel: "warning" };

function writeDeclarations() {
  const { status } = spawnSync("tsc --project tsconfig.build.json", { shell: true, stdio: "inherit" });
  if (status !== 0) process.exit(status ?? 1);
}

/** Returns the metadata of the ES modules, by path. */
async function writeCode() {
  const thread = await build({ ...FOR_NODE, entryPoints: [SESSION_THREAD], bundle: true, format: "cjs", write: false });
  const entryPoints = readdirSync("src", { recursive: true })
    .map((name) => join("src", name))
    .filter((path) => path.endsWith(".ts") && path !== COMMAND && path !== SESSION_THREAD);
  const define = { SESSION_THREAD_SOURCE: JSON.stringify(thread.outputFiles[0].text) };
  const library = { ...FOR_NODE, entryPoints, define };
  const commonJs = { format: "cjs", outdir: "dist/commonjs", logOverride: { "empty-import-meta": "error" } };
  // Jest refuses import() in CommonJS. Only the command needs it, to load the user's ES modules.
  await build({ ...library, ...commonJs, supported: { "dynamic-import": false } });
  await build({ ...FOR_NODE, ...commonJs, entryPoints: [COMMAND] });
  const { metafile } = await build({ ...library, format: "esm", outdir: "dist/bundlers", metafile: true });
  return metafile.outputs;
}

function writeEntries(modules) {
  for (const entry of ENTRIES) {
    const names = modules[`dist/bundlers/${entry}.js`].exports; // `export *` would also export __esModule
    writeFileSync(`dist/${entry}.js`, `export { ${names.join(", ")} } from "./commonjs/${entry}.js";\n`);
    writeFileSync(`dist/${entry}.d.ts`, `export * from "./commonjs/${entry}.js";\n`);
  }
  writeFileSync("dist/command.js", '#!/usr/bin/env node\nimport "./commonjs/command.js";\n', { mode: 0o755 });
  writeFileSync("dist/package.json", '{ "type": "module" }\n');
  writeFileSync("dist/commonjs/package.json", '{ "type": "commonjs" }\n');
}

rmSync("dist", { recursive: true, force: true });
writeDeclarations();
writeEntries(await writeCode());
