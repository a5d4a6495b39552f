import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    setupFiles: ["tests/setup.ts"],
    maxWorkers: 3,
    testTimeout: 60_000,
    hookTimeout: 60_000,
    expect: { poll: { timeout: 30_000, interval: 20 } },
    // The tests import the built package, which Node.js must load as it would for a user.
    server: { deps: { external: [/typescript\/dist\//] } },
  },
});
