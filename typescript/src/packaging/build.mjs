// Builds dist/. Run it with `npm run build`, which puts tsc on the PATH.
//
//   commonjs/   the code that Node.js runs, and the only type declarations
//   *.js        ES modules that re-export commonjs/, so that `import` and `require` share all state and classes
//   bundlers/   the same code as ES modules, because an ESM bundle cannot `require` the modules of Node.js.
//               Bundlers select it with the export condition "module", for both `import` and `require`.
//   builtins.js lets commonjs/ load the modules of Node.js in an ESM bundle that was built without that condition
import { spawnSync } from "node:child_process";
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, sep } from "node:path";
import { build } from "esbuild";

const ENTRIES = ["index", "testing"];
const COMMAND = join("src", "command.ts");
const SESSION_THREAD = join("src", "worker", "session_thread.ts");
const FOR_NODE = { platform: "node", target: "node26", outbase: "src", logLevel: "warning" };

const EXPORTED_VARIABLE = /^export let /m;
const BUILTIN_IMPORT = /^(var import_\w+ = (?:__toESM\()?)require\(("node:[\w/]+")\)/gm;
// Bundlers accept a missing optional package only if its require is directly inside the try block.
const DEFERRED_REQUIRE = /await Promise\.resolve\(\)\.then\(\(\) => (__toESM\(require\("\w+"\)(?:, 1)?\))\)/g;
// The plain require comes first, so that test runners can mock the module.
const BUILTIN_LOADER = `exports.fallback = process.getBuiltinModule;
exports.load = (name, requireIt) => {
  try {
    return requireIt();
  } catch (error) {
    if (!exports.fallback) throw error;
    return exports.fallback(name);
  }
};
`;
// For a runtime without getBuiltinModule.
const BUILTIN_FALLBACK = `import { createRequire } from "node:module";
import builtins from "./commonjs/builtins.js";
builtins.fallback ??= createRequire(process.execPath);
`;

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

function makeCommonJsBundleable() {
  for (const name of readdirSync("dist/commonjs", { recursive: true }).filter((name) => name.endsWith(".js"))) {
    const path = join("dist/commonjs", name);
    const root = "../".repeat(name.split(sep).length - 1) || "./";
    const load = `$1require("${root}builtins.js").load($2, () => require($2))`;
    writeFileSync(path, readFileSync(path, "utf8").replace(BUILTIN_IMPORT, load).replace(DEFERRED_REQUIRE, "$1"));
  }
  writeFileSync("dist/commonjs/builtins.js", BUILTIN_LOADER);
  writeFileSync("dist/builtins.js", BUILTIN_FALLBACK);
}

/**
 * esbuild puts each export behind two getters, which every call between modules would run. Plain values are the same
 * if no variable is exported, because the modules have no import cycles.
 */
function makeExportsPlain(modules) {
  for (const { entryPoint } of Object.values(modules)) {
    const name = entryPoint.slice("src/".length, -".ts".length);
    if (ENTRIES.includes(name) || EXPORTED_VARIABLE.test(readFileSync(entryPoint, "utf8"))) continue;
    appendFileSync(`dist/commonjs/${name}.js`, "module.exports = Object.assign({}, module.exports);\n");
  }
}

function writeEntries(modules) {
  for (const entry of ENTRIES) {
    const names = modules[`dist/bundlers/${entry}.js`].exports; // `export *` would also export __esModule
    const code = `import "./builtins.js";\nexport { ${names.join(", ")} } from "./commonjs/${entry}.js";\n`;
    writeFileSync(`dist/${entry}.js`, code);
    writeFileSync(`dist/${entry}.d.ts`, `export * from "./commonjs/${entry}.js";\n`);
  }
  writeFileSync("dist/command.js", '#!/usr/bin/env node\nimport "./commonjs/command.js";\n', { mode: 0o755 });
  writeFileSync("dist/package.json", '{ "type": "module" }\n');
  writeFileSync("dist/commonjs/package.json", '{ "type": "commonjs" }\n');
}

rmSync("dist", { recursive: true, force: true });
writeDeclarations();
const modules = await writeCode();
writeEntries(modules);
makeExportsPlain(modules);
makeCommonJsBundleable();
