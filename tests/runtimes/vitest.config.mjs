// The TypeScript package's settings, with a record of the runtime.
import config from "../../typescript/vitest.config.ts";

const setupFiles = ["../tests/runtimes/javascript_runtime.mjs", ...config.test.setupFiles];
export default { test: { ...config.test, setupFiles } };
