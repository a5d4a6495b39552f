// Records which runtime this process is. Each conformance driver and each test file loads it first.
import { appendFileSync } from "node:fs";

const name = ["bun", "deno", "node"].find((one) => process.versions[one]); // all three have a version of Node.js
appendFileSync(process.env.TESTED_RUNTIME_PROOFS, `${name}-${process.versions[name]}\n`);
