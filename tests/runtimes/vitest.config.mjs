// The TypeScript package's settings, with a record of the runtime.
import config from "../../typescript/vitest.config.ts";

const setupFiles = ["../tests/runtimes/javascript_runtime.mjs", ...config.test.setupFiles];
const deps = { interopDefault: false }; // under Bun, Vitest would lose zod's named exports
export default { test: { ...config.test, setupFiles, deps } };
