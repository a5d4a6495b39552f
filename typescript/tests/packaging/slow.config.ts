import { defineConfig } from "vitest/config";
import usual from "../../vitest.config.js";

export default defineConfig({
  test: { ...usual.test, include: ["tests/packaging/*.slow.ts"], testTimeout: 300_000, hookTimeout: 600_000 },
});
