// The outbox refuses a generated request exactly if a node does. The generator is that of Python's test_outbox_rules.py.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect } from "vitest";
import { checkRequest } from "../../src/outbox/spec_check.js";
import { longTest } from "../run_length.js";
import { sharedNode } from "../scene.js";
import { REPOSITORY } from "./postgres.js";

const { server } = await sharedNode();
const { HIVE_PROPERTY_SEED = "1", HIVE_PROPERTY_SEQUENCES = "5000", PYTHON = "python3" } = process.env;

function ownRefusal(request: string): string {
  try {
    checkRequest(request);
    return "";
  } catch (error) {
    expect(error).toMatchObject({ code: "invalid_argument" });
    return String(error);
  }
}

async function nodesRefusal(body: string): Promise<string> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${server.url}/api/v1/tasks`, { method: "POST", headers, body });
  const answer = await response.text();
  expect([200, 201, 400], answer).toContain(response.status);
  return response.ok ? "" : answer;
}

longTest(
  "the outbox and a node refuse the same requests",
  async () => {
    const generator = [join(REPOSITORY, "python/tests/generated_specs.py"), HIVE_PROPERTY_SEED, HIVE_PROPERTY_SEQUENCES];
    const env = { PATH: process.env.PATH, PYTHONPATH: join(REPOSITORY, "python/src"), HIVE_URL: server.url };
    const { stdout } = await promisify(execFile)(PYTHON, ["-B", ...generator], { env, maxBuffer: 1 << 30 });
    // A row of this package is never an array.
    const requests = stdout.split("\n").filter((line) => line && !line.includes('"fan_out":'));
    const differences = [];
    for (const request of requests) {
      const [ours, theirs] = [ownRefusal(request), await nodesRefusal(request)];
      if (!ours !== !theirs) differences.push(`outbox: ${ours}; node: ${theirs}; ${request.slice(0, 600)}`);
    }
    expect(differences).toEqual([]);
    expect(requests.length).toBeGreaterThan(Number(HIVE_PROPERTY_SEQUENCES) / 2);
  },
  600_000,
);
